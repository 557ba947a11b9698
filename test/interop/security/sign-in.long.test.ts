/** People sign in at a real provider, in a real browser, while two broker groups take sends and one node is down. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { MARKUP, TestProvider } from '../../oidc/provider.ts';
import { browserPath, startBrowser } from '../../page/browser.ts';
import { AccessScene, APP, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { CommandProcess } from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const path = browserPath();

interface World {
  readonly owner: Owner;
  readonly scene: AccessScene;
  readonly provider: TestProvider;
  readonly browser: Browser;
  readonly pageUrl: string;
}

async function aWorld(owner: Owner): Promise<World> {
  const scene = await AccessScene.start(3, ['orders']);
  owner.after(() => scene.close());
  const { brokerArgs, nameServer } = scene.cluster;
  const options = { brokerArgs, nameServer, httpHeaders: OPERATOR_HEADERS };
  const second = await TestCluster.start({ ...options, nodeCount: 1, groupId: 'broker-b' });
  owner.after(() => second.close());
  await scene.cluster.kill('n1');
  // The page is that of the other broker group, and its certificate is self-signed.
  const pageUrl = `https://${second.node('n1').http}/`;
  const provider = await TestProvider.start([pageUrl]);
  owner.after(() => provider.close());
  await scene.addUser({ user: 'admin', secret: 'correct horse' }, '--super');
  const manual = readFileSync('docs/access.md', 'utf8');
  for (const [line] of manual.matchAll(/cluster settings set oidc-.*/g)) {
    const words = line.replace(/https:.*/, provider.issuer).split(' ');
    await scene.mqRaft(...words);
  }
  await scene.mqRaft('topic', 'create', 'orders');
  const browser = await startBrowser(path ?? '');
  owner.after(() => browser.close());
  return { owner, scene, provider, browser, pageUrl };
}

/** With cookies of its own. The provider's forms would load fonts from elsewhere. */
async function aTab({ browser }: World, url: string): Promise<Page> {
  const page = await browser.newPage({ locale: 'en-GB', ignoreHTTPSErrors: true });
  const isElsewhere = ({ hostname }: URL) => hostname !== 'localhost' && hostname !== '127.0.0.1';
  await page.route(isElsewhere, (route) => route.abort());
  await page.goto(url);
  return page;
}

const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

async function atProvider(page: Page, person: string): Promise<void> {
  await page.locator('[name=login]').fill(person);
  await page.locator('[name=password]').fill('any');
  await press(page, 'Sign-in');
  await press(page, 'Continue');
}

async function onThePage(world: World): Promise<void> {
  const page = await aTab(world, `${world.pageUrl}#/audit`);
  await press(page, 'Use single sign-on');
  const exchange = page.waitForRequest('**/api/signIn');
  await atProvider(page, 'mallory');
  await page.locator('.account').getByText(`${MARKUP} (admin)`).waitFor();
  await page.locator('.audit').getByText(`${MARKUP} (admin)`).first().waitFor();
  equal(page.url(), `${world.pageUrl}#/audit`);
  equal(await page.locator('main img, .account img').count(), 0);

  const data = (await exchange).postDataJSON();
  const replayed = await page.request.post(`${world.pageUrl}api/signIn`, { data });
  equal(replayed.status(), 401);
  match((await replayed.json()).error, /invalid_grant/);

  await world.provider.rotateKey();
  const other = await aTab(world, world.pageUrl);
  await press(other, 'Use single sign-on');
  await atProvider(other, 'visitor');
  await other.getByRole('alert').getByText('"visitor" has no access').waitFor();
  await other.getByRole('heading', { name: 'Sign in' }).waitFor();
}

/** As a person whose context has no credentials. */
function mqRaft({ owner, scene: { directory } }: World, ...args: string[]): CommandProcess {
  const words = [...args, '--timeout', '30s'];
  return new CommandProcess(owner, directory, words, undefined, { XDG_CONFIG_HOME: directory });
}

async function printed(world: World, ...args: string[]): Promise<string> {
  const { code, stderr, stdout } = await mqRaft(world, ...args).end();
  equal(code, 0, stderr);
  return stdout;
}

async function inATerminal(world: World): Promise<void> {
  const { scene } = world;
  await printed(world, 'context', 'add', 'prod', '--namesrv', scene.cluster.nameServer);
  const login = mqRaft(world, 'login');
  const [url = ''] = /http\S+/.exec(await login.written('stderr', /http\S+\n/)) ?? [];
  const page = await aTab(world, url);
  await press(page, 'Continue');
  await atProvider(page, 'alice');
  const { code, stderr } = await login.end();
  equal(code, 0, stderr);
  match(stderr, /signed in as alice, with the rights of admin, until 20/);
  const tokenPath = join(scene.directory, 'mq-raft/tokens/prod.token');
  equal(statSync(tokenPath).mode & 0o777, 0o600);

  await world.provider.close();
  match(await printed(world, 'whoami'), /^alice \(admin\), by token, until 20/);
  await printed(world, 'topic', 'create', 'notes');
  await printed(world, 'send', 'notes', 'hello');
  await printed(world, 'consume', 'notes', '--group', 'readers', '--max', '1');
  await printed(world, 'send', 'notes', 'unread');
  await printed(world, 'topic', 'purge', 'notes', '--yes');
  await printed(world, 'cluster', 'settings', 'set', 'delay-days-max', '7', '--yes');
  match(await printed(world, 'account', 'notes', '--losses'), /alice \(admin\)/);
  match(await printed(world, 'events'), /alice \(admin\)/);
  const audit = (await mqRaft(world, 'audit', 'list').end()).stdout;
  match(audit, /alice \(admin\).*\s+topicPurge/);
  ok(!audit.includes(readFileSync(tokenPath, 'utf8').trim()));
  await printed(world, 'logout');
  match((await mqRaft(world, 'whoami').end()).stderr, /credentials/);
}

async function withoutTheProvider(world: World): Promise<void> {
  const { code, stderr } = await mqRaft(world, 'login').end();
  equal(code, 11, stderr);
  match(stderr, /Cannot use the identity provider/);
  const page = await aTab(world, world.pageUrl);
  await press(page, 'Use single sign-on');
  await page.getByRole('alert').getByText('Local users still work').waitFor();
  await page.getByLabel('User (access key)').fill('admin');
  await page.getByLabel('Secret or token').fill('correct horse');
  await press(page, 'Sign in');
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
}

test(
  'people sign in on the page and in a terminal, and nothing else needs the provider',
  { skip: path === null ? 'no chromium' : false },
  () =>
    owning(async (owner) => {
      const world = await aWorld(owner);
      const send = () => world.scene.sendAt('n2', 'grpc', APP, 'orders');
      await waitFor('the topic', async () => ((await send()) === null ? true : null));
      const outcomes = new Set<string | null>();
      let isDone = false;
      const load = async (): Promise<void> => {
        while (!isDone) outcomes.add(await send());
      };
      const people = async (): Promise<void> => {
        for (const part of [onThePage, inATerminal, withoutTheProvider]) await part(world);
      };
      const finish = (): void => {
        isDone = true;
      };
      await Promise.all([load(), people().finally(finish)]);
      deepEqual([...outcomes], [null]);
    }, LONG_BODY_TIMEOUT_MS),
);
