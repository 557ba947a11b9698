// Lists the packages of others that the package contains or installs, and the licence texts of those that it contains.
// Nothing here may depend on the time or the machine: two clones of a commit must give the same bytes.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** For packages that name their licence but ship no text. */
const STANDARD_TEXTS = { 'Apache-2.0': 'LICENSE', MIT: 'tools/licences/MIT.txt' };

const jsonIn = (path) => JSON.parse(readFileSync(path, 'utf8'));
const purlOf = (name, version) => `pkg:npm/${name.replace('@', '%40')}@${version}`;

/** @param inputsByFile for each shipped file, the paths of the files that are bundled in it */
export function writeBillOfMaterials(target, inputsByFile) {
  const bill = billOf(writeNotices(target, inputsByFile));
  writeFileSync(join(target, 'bom.cdx.json'), `${JSON.stringify(bill, null, 2)}\n`);
}

/** @returns for the folder of each bundled package, the shipped files that have it */
export function writeNotices(target, inputsByFile) {
  const filesByFolder = new Map();
  for (const [file, inputs] of Object.entries(inputsByFile)) {
    const folders = inputs.flatMap(
      (path) => path.match(/.*node_modules\/(?:@[^/]+\/)?[^/]+/) ?? [],
    );
    for (const folder of new Set(folders))
      filesByFolder.set(folder, [...(filesByFolder.get(folder) ?? []), file]);
  }
  const notices = [...filesByFolder.keys()].sort().map(noticeOf);
  writeFileSync(join(target, 'THIRD-PARTY-NOTICES.txt'), `${notices.join('\n\n')}\n`);
  return filesByFolder;
}

function noticeOf(folder) {
  const { author, name, version, license } = jsonIn(join(folder, 'package.json'));
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|notice)/i.test(file))
    .sort()
    .map((file) => readFileSync(join(folder, file), 'utf8').trim());
  if (texts.length === 0) {
    const [path, holder] = [STANDARD_TEXTS[license], author?.name ?? author];
    if (path === undefined || holder === undefined)
      throw new Error(`${name} is bundled without a licence text. See tools/bill-of-materials.mjs`);
    texts.push(`Copyright ${holder}`, readFileSync(path, 'utf8').trim());
  }
  return [`==== ${name} ${version} (${license})`, ...texts].join('\n\n');
}

/** CycloneDX 1.6. */
function billOf(filesByFolder) {
  const { description, license, name, version } = jsonIn('package.json');
  const { packages } = jsonIn('package-lock.json');
  const components = new Map();
  for (const [folder, locked] of Object.entries(packages)) {
    const files = filesByFolder.get(folder) ?? [];
    const isInstalled = folder !== '' && !locked.dev && !locked.peer;
    if (files.length === 0 && !isInstalled) continue;
    if (files.length > 0 && jsonIn(join(folder, 'package.json')).version !== locked.version)
      throw new Error(`${folder} differs from package-lock.json. Run npm install`);
    const component = componentOf(folder, locked);
    // npm can put one version into several folders.
    const { properties } = components.get(component.purl) ?? component;
    components.set(component.purl, { ...component, properties });
    const added = files.sort().map((value) => ({ name: 'mq-raft:bundled-in', value }));
    if (isInstalled) added.push({ name: 'mq-raft:installed', value: 'true' });
    const isNew = (each) => !properties.some(({ value }) => value === each.value);
    properties.push(...added.filter(isNew));
  }
  const purl = purlOf(name, version);
  const own = { type: 'application', 'bom-ref': purl, name, version, description, purl };
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: { ...own, licenses: [{ expression: license }] } },
    components: [...components.values()],
    dependencies: [{ ref: purl, dependsOn: [...components.keys()] }],
  };
}

function componentOf(folder, { integrity, license, optional, version }) {
  const name = folder.split('node_modules/').at(-1);
  const purl = purlOf(name, version);
  const content = Buffer.from(integrity.replace('sha512-', ''), 'base64').toString('hex');
  return {
    type: 'library',
    'bom-ref': purl,
    name,
    version,
    scope: optional ? 'optional' : 'required',
    hashes: [{ alg: 'SHA-512', content }],
    licenses: [{ expression: license }],
    purl,
    properties: [],
  };
}
