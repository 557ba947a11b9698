/**
 * The page in a real browser, against real nodes: each view without findings of axe-core, what users write shown as text,
 * and what an operator does, by keyboard.
 */

import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { suite, test } from 'node:test';
import type { Page } from 'playwright-core';
import { VIEWS } from '../../../src/page/view-names.ts';
import { browserPath, startBrowser } from '../../page/browser.ts';
import { openShop, SCRIPT } from '../../page/shop.ts';
import { AccessScene } from '../helpers/access-scene.ts';
import { clientOf } from '../helpers/audit.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const path = browserPath();
const WAIT_MS = 20_000;
const NAMES = [
  ...VIEWS,
  'topics/orders',
  'account/orders',
  'groups/billing',
  'letters/mailing',
  'messages?id=order-10000',
  'messages?topic=orders',
] as const;

const axeSource = readFileSync(
  createRequire(import.meta.url).resolve('axe-core/axe.min.js'),
  'utf8',
);

interface Shop {
  readonly cluster: TestCluster;
  readonly page: Page;
  /** What the browser complained of: a refused script, a mistake in the page. */
  readonly complaints: readonly string[];
  /** Opens a view and waits until it has its answer. */
  open(view: string): Promise<void>;
}

async function aShop(owner: Owner): Promise<Shop> {
  const cluster = await TestCluster.start();
  owner.after(() => cluster.close());
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  await openShop(client);
  const browser = await startBrowser(path ?? '');
  owner.after(() => browser.close());
  const page = await browser.newPage({ locale: 'en-GB', viewport: { width: 1_400, height: 900 } });
  page.setDefaultTimeout(WAIT_MS);
  // Otherwise contrast may be measured in the middle of a colour transition.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  const complaints: string[] = [];
  page.on('console', (message) => {
    if (message.type() === 'error') complaints.push(message.text());
  });
  page.on('pageerror', (error) => complaints.push(error.message));
  const url = `http://${cluster.node('n1').http}/`;
  await page.goto(url);
  const open = async (view: string): Promise<void> => {
    await page.goto(`${url}#/${view}`);
    await page.locator('main h1').waitFor();
    await page.locator('.loading').first().waitFor({ state: 'detached' });
  };
  return { cluster, page, complaints, open };
}

/** In the browser. */
const FIND = (options: string): string => `axe.run(${options}).then(({ violations }) => violations
  .filter(({ impact }) => impact === 'serious' || impact === 'critical')
  .map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html).join(' ')))`;
const FOCUSED = `document.activeElement.getAttribute('aria-label') ?? document.activeElement.textContent`;

/** Those that matter to people, as axe-core counts them. */
async function findingsOf(page: Page, options = '{}'): Promise<readonly string[]> {
  await page.evaluate(axeSource);
  return page.evaluate<readonly string[]>(FIND(options));
}

async function checkViews({ complaints, open, page }: Shop): Promise<void> {
  for (const name of NAMES) {
    await open(name);
    deepEqual(await findingsOf(page), [], name);
    await page.emulateMedia({ colorScheme: 'dark' });
    deepEqual(await findingsOf(page, `{ runOnly: ['color-contrast'] }`), [], `${name}, dark`);
    await page.emulateMedia({ colorScheme: 'light' });
    await page.setViewportSize({ width: 400, height: 800 });
    await waitFor(`${name} to fit a phone`, () =>
      page.evaluate('document.documentElement.scrollWidth <= 400 || null'),
    );
    await page.setViewportSize({ width: 1_400, height: 900 });
  }
  deepEqual(complaints, []);
}

async function checkForeignText({ complaints, open, page }: Shop): Promise<void> {
  await open('messages?topic=shipments');
  await page.getByText(SCRIPT).first().waitFor();
  await open(`messages?id=${encodeURIComponent('<b>bold</b>')}`);
  await page.getByText('Properties (1)').last().click();
  await page.locator('ol.trace').getByText('Moved to the dead-letter topic').first().waitFor();
  await page.locator('ol.trace').getByText('<i>client</i>').first().waitFor();
  // In the body, the tag, and a property.
  ok((await page.getByText(SCRIPT).count()) >= 3);
  equal(await page.locator('main img, main b, main i').count(), 0);
  match(await page.title(), /^Messages/);
  deepEqual(complaints, []);
}

/** Presses Tab until something with this name has the focus. */
async function tabTo(page: Page, name: RegExp): Promise<void> {
  for (let i = 0; i < 80; i++) {
    await page.keyboard.press('Tab');
    const text = await page.evaluate<string>(FOCUSED);
    if (name.test(text)) return;
  }
  throw new Error(`No key leads to ${name}`);
}

async function replayByKeyboard({ open, page }: Shop): Promise<void> {
  await open('safety');
  await tabTo(page, /^Dead letters$/);
  await page.keyboard.press('Enter');
  await page.getByRole('link', { name: 'mailing' }).waitFor();
  await tabTo(page, /^mailing$/);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'mailing' }).waitFor();
  await tabTo(page, /^Select all/);
  await page.keyboard.press('Space');
  await tabTo(page, /^Replay 7 messages/);
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor();
  await tabTo(page, /^Replay$/);
  await page.keyboard.press('Enter');
  await page.getByText('7 messages replayed').waitFor();
}

async function resetOffset({ open, page }: Shop): Promise<void> {
  await open('groups/warehouse');
  await page.getByRole('button', { name: /Reset offsets/ }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Resume from').selectOption('earliest');
  await dialog.getByRole('button', { name: 'Show the plan' }).click();
  await dialog.getByText('240 messages again').waitFor();
  await dialog.getByRole('button', { name: 'Reset' }).click();
  await dialog.getByText(/Offsets reset/).waitFor();
  await page.keyboard.press('Escape');
  await page.locator('.facts dd').first().getByText('240').waitFor();
}

async function pauseAndResume({ open, page }: Shop): Promise<void> {
  await open('groups/warehouse');
  for (const [name, state] of [
    ['Pause', 'visible'],
    ['Resume', 'detached'],
  ] as const) {
    await page.getByRole('button', { name }).click();
    await page.getByRole('dialog').getByRole('button', { name }).click();
    await page.locator('.mark', { hasText: 'paused' }).waitFor({ state });
  }
}

async function showSuspects({ cluster, open, page }: Shop, owner: Owner): Promise<void> {
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  const [brokerGroup] = await client.directory.groups();
  const names = { group: 'crashing', topic: 'crashes' };
  await client.topicPut(names.topic, 1);
  await client.groupPut(names.group, 4);
  const producer = rawClient(owner, cluster.node('n1').grpc);
  for (const body of ['a', 'b']) await sendRaw(producer, names.topic, body, body);
  const poll = { ...names, filter: { tags: [] }, batchSize: 2, invisibleMs: 0, autoRenew: true };
  for (const clientId of ['first', 'second']) {
    await client.receive({ ...poll, waitMs: WAIT_MS, clientId, attemptId: '' });
    await client.askGroup(brokerGroup?.group ?? '', { kind: 'clientGone', clientId });
  }
  await open('groups/crashing');
  await page.getByText('2, held by a consumer when it crashed').waitFor();
}

async function showBlocker({ open, page }: Shop): Promise<void> {
  await open('groups/billing');
  await page
    .getByRole('button', { name: /^orders\/\d+@\d+$/ })
    .first()
    .click();
  await page.getByRole('dialog').getByText('billing: not delivered yet').waitFor();
  await page.keyboard.press('Escape');
}

async function endSubscription({ open, page }: Shop): Promise<void> {
  await open('groups/bookkeeping');
  await page.getByRole('button', { name: 'End a subscription' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Show the plan' }).click();
  await dialog.getByText('will never get: 60').waitFor();
  await dialog.getByLabel('Type payments').fill('payments');
  await page.keyboard.press('Enter');
  await page.getByText('no offsets in any topic').waitFor();
}

async function searchOneDay({ open, page }: Shop): Promise<void> {
  await open('messages?topic=orders&key=order-10000');
  const day =
    (await page.locator('tbody tr').first().textContent())?.match(/\d{4}-\d\d-\d\d/)?.[0] ?? '';
  for (const label of ['Start time', 'End time']) await page.getByLabel(label).fill(day);
  await page.keyboard.press('Enter');
  await page.waitForURL(/to=\d/);
  await page.getByText(/^1 m\w+.*The search is complete/).waitFor();
  equal(await page.getByLabel('End time').inputValue(), day);
}

async function selectOnOnePage({ open, page }: Shop): Promise<void> {
  await open('letters/mailing');
  await page.getByRole('button', { name: /^Select all/ }).click();
  await page.getByRole('button', { name: 'Replay 7 messages' }).waitFor();
  await open('letters/mailing?before=2');
  await page.getByRole('button', { name: 'Replay', exact: true, disabled: true }).waitFor();
  await page.getByRole('button', { name: 'Newest' }).click();
  await page.locator('article').nth(6).waitFor();
  equal(await page.locator('input:checked').count(), 0);
}

async function decide({ open, page }: Shop): Promise<void> {
  await open('waiting');
  await page.route(
    '**/api/decide',
    (route) => route.fulfill({ status: 400, json: { error: 'Not now' } }),
    { times: 1 },
  );
  await page
    .getByRole('row', { name: /refund-2/ })
    .getByRole('button', { name: /Deliver/ })
    .click();
  await page.getByRole('dialog').getByRole('button', { name: 'Deliver' }).click();
  await page.getByText('Not now').waitFor();
  await page.getByRole('button', { name: 'Cancel' }).click();
  const row = page.getByRole('row', { name: /refund-1/ });
  await row.getByRole('button', { name: /Deliver/ }).click();
  await page.getByRole('dialog').getByText('"refund"').waitFor();
  equal(await page.getByText('Not now').count(), 0);
  await page.getByRole('dialog').getByRole('button', { name: 'Deliver' }).click();
  await row.waitFor({ state: 'detached' });
  await open('messages?id=refund-1');
  await page.getByText(/queue \d+, offset \d+/).waitFor();
}

/** The next leader, by way of the plan. */
async function transfer({ cluster, open, page }: Shop): Promise<void> {
  const leader = await cluster.leader();
  const successor = cluster.nodes.find(({ nodeId }) => nodeId !== leader)?.nodeId ?? '';
  await open('operations');
  await page.getByLabel('Node').selectOption(successor);
  await page.getByRole('button', { name: 'Show the plan' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(`mq-raft transfer`).waitFor();
  equal(await cluster.leader(), leader);
  await dialog.getByRole('button', { name: 'Apply' }).click();
  await dialog.getByText(/^Done: /).waitFor();
  equal(await cluster.leader(), successor);
  await page.keyboard.press('Escape');
}

async function loseNodes({ cluster, open, page }: Shop): Promise<void> {
  await open('safety');
  const sentence = page.locator('.sentence');
  await sentence.getByText('Survives one more failure').waitFor();
  await cluster.kill('namesrv');
  await page
    .locator('.verdicts.bad')
    .getByText(/checks? failed/)
    .waitFor();
  await page.locator('.attention').getByText('no name server answers').waitFor();
  await cluster.kill('n3');
  await sentence.getByText('The next failure stops this broker group').waitFor();
  await page.locator('.attention').getByText('Failed (Members · n3)').waitFor();
  await cluster.kill('n2');
  await sentence.getByText('No leader: nothing can be sent or received').waitFor();
  await page.getByRole('button', { name: '中文' }).click();
  await sentence.getByText('没有 Leader').waitFor();
  equal(await page.locator('html').getAttribute('lang'), 'zh-CN');
  await cluster.kill('n1');
  const offered = page.getByRole('alert').getByRole('link', { name: 'n2' });
  equal(await offered.getAttribute('href'), `//${cluster.node('n2').http}/#/safety`);
}

/** It ends the session, and the new secret must stay on the screen all the same. */
async function rotateOwnSecret(page: Page): Promise<string> {
  await page.getByRole('link', { name: 'Users' }).click();
  await page.getByRole('link', { name: 'admin' }).click();
  await page.getByRole('button', { name: 'New secret' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'New secret' }).click();
  await page.locator('.secret').waitFor();
  await page.evaluate(`dispatchEvent(new Event('mq-raft-session'))`);
  deepEqual(await findingsOf(page), []);
  const secret = await page.locator('.secret').textContent();
  await page.keyboard.press('Escape');
  return secret ?? '';
}

async function signInAndOut(owner: Owner): Promise<void> {
  const scene = await AccessScene.start(1, []);
  owner.after(() => scene.close());
  await scene.addUser({ user: 'admin', secret: 'correct horse' }, '--super');
  const browser = await startBrowser(path ?? '');
  owner.after(() => browser.close());
  // The broker's certificate is self-signed.
  const page = await browser.newPage({ locale: 'en-GB', ignoreHTTPSErrors: true });
  const response = await page.goto(`https://${scene.cluster.node('n1').http}/#/audit`);
  match(
    response?.headers()['content-security-policy'] ?? '',
    /^default-src 'none'; script-src 'self';/,
  );
  const heading = (name: string) => page.getByRole('heading', { name }).waitFor();
  const signIn = async (user: string, secret: string): Promise<void> => {
    await page.getByLabel('User (access key)').fill(user);
    await page.getByLabel('Secret or token').fill(secret);
    await page.keyboard.press('Enter');
  };
  await signIn('<img src=x>', 'wrong');
  await page.getByRole('alert').getByText('Sign-in failed').waitFor();
  deepEqual(await findingsOf(page), []);
  await signIn('admin', 'correct horse');
  await page.locator('.audit').getByText('<img src=x>').waitFor();
  equal(await page.locator('main img').count(), 0);
  deepEqual(await findingsOf(page), []);
  const [cookie] = await page.context().cookies();
  deepEqual([cookie?.httpOnly, cookie?.secure, cookie?.sameSite], [true, true, 'Strict']);
  await page.getByLabel('Show').selectOption('operated');
  await page.getByText('<img src=x>').waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Sign out' }).click();
  await heading('Sign in');
  await signIn('admin', 'correct horse');
  await signIn('admin', await rotateOwnSecret(page));
  await page.getByRole('link', { name: 'Audit' }).click();
  await page.locator('.audit').getByText('POST /api/userRotate').waitFor();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await heading('Sign in');
  await signIn('', (await scene.mqRaft('user', 'token', 'admin')).trim());
  await heading('Audit');
  await scene.mqRaft('user', 'rotate', 'admin');
  await heading('Sign in');
}

async function warnOfOpenBroker(owner: Owner): Promise<void> {
  const cluster = await TestCluster.plan({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const { http } = cluster.node('n1');
  cluster.brokerArgs = ['--http', http.replace('127.0.0.1', '0.0.0.0'), '--access-mode', 'off'];
  await cluster.startNode('n1');
  const browser = await startBrowser(path ?? '');
  owner.after(() => browser.close());
  const page = await browser.newPage({ locale: 'en-GB' });
  await page.goto(`http://${http}/`);
  await page.getByText('n1: messages are open to anyone who reaches 0.0.0.0').waitFor();
  deepEqual(await findingsOf(page), []);
  match(cluster.logOf('n1'), /access\.open/);
}

suite('the page', { timeout: 500_000, skip: path === null ? 'no chromium' : false }, () => {
  test('signs in over HTTPS, shows the audit trail, and signs out', () =>
    owning(signInAndOut, LONG_BODY_TIMEOUT_MS));

  test('warns of a broker that other machines can use', () =>
    owning(warnOfOpenBroker, LONG_BODY_TIMEOUT_MS));

  test('shows the shop, changes it, and says what it survives', async () => {
    await owning(async (owner) => {
      const shop = await aShop(owner);
      await checkViews(shop);
      await checkForeignText(shop);
      await showBlocker(shop);
      await searchOneDay(shop);
      await selectOnOnePage(shop);
      await replayByKeyboard(shop);
      await resetOffset(shop);
      await pauseAndResume(shop);
      await showSuspects(shop, owner);
      await endSubscription(shop);
      await decide(shop);
      await transfer(shop);
      await loseNodes(shop);
    }, LONG_BODY_TIMEOUT_MS);
  });
});
