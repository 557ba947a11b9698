/** Revocation lists as OpenSSL writes them. */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const NO_OPENSSL = spawnSync('openssl', ['version']).status === 0 ? false : 'no openssl';

export function openssl(cwd: string, words: string): Buffer {
  return execFileSync('openssl', words.split(' '), { cwd, stdio: 'pipe' });
}

/** Writes an empty `ca.crl` into the folder. @returns a function that adds the certificate in a file to it */
export function aCrl(cwd: string, authority: { readonly cert: string; readonly key: string }) {
  writeFileSync(join(cwd, 'signer.pem'), authority.cert + authority.key);
  writeFileSync(join(cwd, 'index'), '');
  writeFileSync(
    join(cwd, 'ca.cnf'),
    '[ca]\ndefault_ca=own\n[own]\ndatabase=index\ncertificate=signer.pem\nprivate_key=signer.pem\ndefault_md=sha256\n',
  );
  const publish = () =>
    openssl(cwd, 'ca -config ca.cnf -gencrl -crl_nextupdate 20991231000000Z -out ca.crl');
  publish();
  return (file: string): void => {
    openssl(cwd, `ca -config ca.cnf -revoke ${file} -crl_reason keyCompromise`);
    publish();
  };
}
