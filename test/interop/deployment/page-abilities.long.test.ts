/** The page in a real browser: clients, new topics and messages, users, quotas, the search, the account and the last hour. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { Page } from 'playwright-core';
import type { MqClient } from '../../../src/client/mq-client.ts';
import { REQUEST_CODE } from '../../../src/protocol/remoting/codes.ts';
import { ClassicClient } from '../../broker/classic-client.ts';
import { browserPath, startBrowser } from '../../page/browser.ts';
import { aMessage, openShop } from '../../page/shop.ts';
import { writeClusterKey } from '../helpers/access-scene.ts';
import { clientOf } from '../helpers/audit.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { closeClients, startProducer } from '../helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const path = browserPath();
/** Two samples of the history, and the time to show them. */
const WAIT_MS = 60_000;
const HOUR_MS = 3_600_000;

interface Scene {
  readonly owner: Owner;
  readonly cluster: TestCluster;
  readonly client: MqClient;
  readonly page: Page;
  open(view: string): Promise<unknown>;
  /** In the open dialog, if there is one. */
  press(name: string): Promise<void>;
  fill(label: string, text: string): Promise<void>;
  see(text: string | RegExp): Promise<void>;
}

async function aScene(owner: Owner): Promise<Scene> {
  const keyPath = writeClusterKey(aWorkingDirectory(owner));
  const cluster = await TestCluster.start({
    brokerArgs: ['--access-key-file', keyPath],
    argsOf: (nodeId) => ['--region', 'east', '--zone', `zone-${nodeId}`],
  });
  owner.after(() => cluster.close());
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  await openShop(client);
  const browser = await startBrowser(path ?? '');
  owner.after(() => browser.close());
  const page = await browser.newPage({ locale: 'en-GB', viewport: { width: 1_400, height: 900 } });
  page.setDefaultTimeout(WAIT_MS);
  const leader = await cluster.leader();
  const { http } = cluster.nodes.find(({ nodeId }) => nodeId !== leader) ?? cluster.node(leader);
  const scope = page.locator('dialog[open], main:not(:has(dialog[open]))');
  const isOpening = /^(Add a|Create a|Send a|Set a)|^(Change|Edit)$/;
  return {
    owner,
    cluster,
    client,
    page,
    open: (view) => page.goto(`http://${http}/#/${view}`),
    press: async (name) => {
      await scope.getByRole('button', { name, exact: true }).first().click();
      if (isOpening.test(name)) await page.getByRole('dialog').waitFor();
    },
    fill: (label, text) => page.getByRole('dialog').getByLabel(label).first().fill(text),
    see: (text) => page.locator('main').getByText(text).filter({ visible: true }).first().waitFor(),
  };
}

async function listClients({ cluster, open, owner, page }: Scene): Promise<void> {
  await startProducer(owner, cluster.node('n2').grpc, 'orders');
  const classic = await ClassicClient.connect(Number(cluster.node('n3').remoting.split(':')[1]));
  owner.after(async () => classic.close());
  const consumerDataSet = [{ groupName: 'reports', messageModel: 'CLUSTERING' }];
  const heartbeat = JSON.stringify({ clientID: '<b>till</b>', consumerDataSet });
  await classic.ask(REQUEST_CODE.heartbeat, {}, heartbeat);
  await open('clients');
  await page.getByRole('row', { name: /producer.*orders.*NODE_JS.*gRPC.*n2/ }).waitFor();
  await page.getByRole('row', { name: /<b>till<\/b>.*consumer.*reports.*classic.*n3/ }).waitFor();
  await closeClients(owner);
}

async function createAndSend({ client, fill, open, page, press, see }: Scene): Promise<void> {
  await open('topics');
  await press('Create a topic');
  await fill('Name', 'refunds');
  await fill('Queues', '3');
  await press('Create');
  await press('Send a test message');
  await fill('Body', '{"id":9007199254740993,"a":1,"a":"<i>"}');
  await press('Send');
  await page.getByRole('dialog').getByRole('link').click();
  await see('9007199254740993');
  const shown = await page.locator('.body pre').textContent();
  equal(shown, '{\n  "id": 9007199254740993,\n  "a": 1,\n  "a": "<i>"\n}');
  await open('topics/refunds');
  await see('are kept');
  await client.topicChange({
    topic: 'refunds',
    mayCreate: false,
    messageTypes: [],
    keepsUnconsumed: false,
  });
  await page.reload();
  await see('expire');
  await press('Change');
  await press('Keep unconsumed messages');
  await see('are kept');
  equal((await client.topicDescribe('refunds')).keepsUnconsumed, true);
  await open('placement');
  await page.getByRole('row', { name: /refunds.*broker-a 3 queues · 1 message/ }).waitFor();
}

async function saved({ page, press }: Scene, button: string): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent('download'), press(button)]);
  return readFileSync(await download.path(), 'utf8');
}

async function downloadAndRemove(scene: Scene): Promise<void> {
  const { client, fill, open, page, press, see } = scene;
  // Longer than the page shows.
  const body = 'é'.repeat(40_000);
  await client.send([aMessage('refunds', body)]);
  await open('messages?topic=refunds');
  await see('2 messages');
  const bodies = (await saved(scene, 'Download'))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).body);
  deepEqual(bodies, [body, '{"id":9007199254740993,"a":1,"a":"<i>"}']);

  await open('topics/refunds');
  await press('Edit');
  await page.getByRole('dialog').getByLabel('Permission').selectOption('4');
  await fill('Keep at least', '2d');
  await press('Save');
  await see('at least 2 days');
  equal((await client.topicDescribe('refunds')).permission, 4);
  await press('Purge');
  await see('Removes 2 messages.');
  await fill('Type refunds', 'refunds');
  await press('Purge');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await open('operations');
  await page.getByRole('row', { name: /page@.*topic purge refunds.*2 messages/ }).waitFor();
  await open('account/refunds');
  match(await saved(scene, 'Download as CSV'), /^day,topic,group,.*\r\n,refunds,,0,2,/);
  match(await saved(scene, 'Download the losses'), /\nrefunds,.*,purge,page@/);
  await open('topics/refunds');
  await press('Delete');
  await fill('Type refunds', 'refunds');
  await press('Delete');
  await page.getByRole('heading', { name: 'Topics' }).waitFor();
  await rejects(client.topicDescribe('refunds'), { code: 'topicNotFound' });
}

async function changeSettings({ fill, open, page, press, see }: Scene): Promise<void> {
  await open('settings');
  await press('Change');
  await fill('Value', '-1');
  await press('Show the effect');
  await see('must not be negative');
  await fill('Value', '2d 22h');
  await press('Show the effect');
  await see('No messages will be deleted immediately.');
  await fill('Type retention-hours', 'retention-hours');
  await press('Save');
  await page.getByRole('row', { name: /retention-hours.* 70 / }).waitFor();
}

async function search({ client, open, page, press, see }: Scene): Promise<void> {
  await open('messages?topic=orders&text=osaka');
  await see(/50 matches in 148 messages.*older messages remain/);
  await press('Older');
  await see('30 matches in 92 messages. There are no older matches.');
  await page.getByLabel('Start time').fill('2h');
  await page.getByLabel('SQL92 filter').fill("KEYS = 'order-10002'");
  await press('Search');
  await see('1 match in 240 messages. The search is complete.');
  await page.getByRole('row', { name: /order-10002/ }).click();
  await page.reload();
  await page.getByRole('dialog').getByText('warehouse: acknowledged', { exact: true }).waitFor();
  await open('messages?topic=reminders&tag=due');
  await see('0 messages.');
  await page.getByRole('link', { name: 'Live tail' }).click();
  await see('Live:');
  await client.send([aMessage('reminders', 'just now', { tag: 'due' })]);
  await see('just now');
}

async function manageUsers({ client, fill, open, page, press, see }: Scene): Promise<void> {
  await open('users');
  await press('Add a user');
  await fill('Name', 'shop');
  await press('Add');
  const secret = (await page.locator('.secret').textContent()) ?? '';
  match(secret, /^[0-9a-f-]{36}$/);
  await page.keyboard.press('Escape');
  await page.getByRole('link', { name: 'shop' }).click();
  await press('Add a rule');
  await fill('Name, prefix* or *', 'pay*');
  await page.getByLabel('send', { exact: true }).check();
  await press('Add');
  await page.getByRole('row', { name: /allow.*pay\*.*send/ }).waitFor();
  equal((await page.content()).includes(secret), false);
  deepEqual((await client.users())[0]?.rules[0]?.actions, ['pub']);
  await open('quotas');
  await press('Set a quota');
  await fill('Name', 'orders');
  await fill('Limit', '500');
  await press('Save');
  await page.getByRole('row', { name: /orders.*500.*messages sent per second/ }).waitFor();
  await press('Remove');
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
  await see('No quotas');
}

async function tellWhatIsAtRisk({ client, open, page, see }: Scene): Promise<void> {
  const change = { topic: 'orders', mayCreate: false, messageTypes: [] };
  await client.topicChange({ ...change, maxRetentionMs: 6.5 * HOUR_MS });
  await open('safety');
  await see('billing has 140 messages that expire in 6 hours');
  await see('mailing has 7 dead letters not replayed');
  await see('At least 2 open transactions have no connected producer to check with');
  await page.getByRole('link', { name: '2 Undecided transactions' }).waitFor();
  await open(`messages?id=${encodeURIComponent('<b>bold</b>')}`);
  await page.locator('.present .dead').getByText('mailing: dead letter').waitFor();
  equal(await page.locator('.present .done').count(), 0);
  await open('waiting');
  await page
    .getByRole('row', { name: /refund-1/ })
    .getByRole('button', { name: 'Deliver' })
    .click();
  await page.getByRole('dialog').getByText('"refund"').waitFor();
  await page.keyboard.press('Escape');
}

async function showAccount({ client, open, page, see }: Scene): Promise<void> {
  const reset = { group: 'bookkeeping', topic: 'payments', queueId: null, dryRun: false };
  await client.resetOffset({ ...reset, to: { kind: 'latest' } });
  await open('account/payments');
  await see('The account balances');
  const cells = page
    .getByRole('row', { name: /^bookkeeping/ })
    .first()
    .locator('td.number');
  deepEqual(await cells.allTextContents(), ['90', '30', '0', '0', '0', '0', '60', '0', '0']);
  await see('skipped: reset');
}

async function outliveLeader({ client, cluster, open, page, press, see }: Scene): Promise<void> {
  await open('sites');
  await see('survives the loss of any one zone');
  await see('zone-n3');
  await open('groups/billing');
  await page.locator('.legend').getByText('140', { exact: true }).waitFor();
  const leader = await cluster.leader();
  await cluster.kill(leader);
  await client.send([aMessage('orders', '{}')]);
  await page.reload();
  await page.locator('.legend').getByText('141', { exact: true }).waitFor();
  await see('Gaps mean');
  await see(`No answer from ${leader}`);
  await page.getByRole('button', { name: 'As a table' }).last().click();
  await page.locator('.chart').getByRole('cell', { name: '140', exact: true }).first().waitFor();
  await open('operations');
  await page.getByRole('button', { name: '中文' }).click();
  await see('可承受 0 个故障');
  const texts = await page.locator('.checks li').allTextContents();
  const prose = texts.join(' ').replace(/`[^`]*`|mq-raft[ a-z-]*/g, '');
  deepEqual(prose.match(/\b[a-z]{2,} [a-z]{2,} [a-z]{2,}\b.*/g), null);
  await open('topics');
  await press('创建主题');
  await page.getByRole('dialog').getByLabel('名称').fill('orders');
  await press('创建');
  await see('主题 orders 已存在。');
  await open('messages?topic=orders&sql=amount>');
  await see('SQL 过滤条件的第 8 个字符有误，“amount>[]”。此处应为：属性、值或“(”。');
}

const options = { timeout: 300_000, skip: path === null ? 'no chromium' : false };

test('the page shows and changes clients, topics, users and accounts', options, () =>
  owning(async (owner) => {
    const scene = await aScene(owner);
    const errors: string[] = [];
    scene.page.on('pageerror', (error) => errors.push(error.message));
    await listClients(scene);
    await createAndSend(scene);
    await downloadAndRemove(scene);
    await search(scene);
    await manageUsers(scene);
    await tellWhatIsAtRisk(scene);
    await showAccount(scene);
    await changeSettings(scene);
    await outliveLeader(scene);
    deepEqual(errors, []);
  }, LONG_BODY_TIMEOUT_MS),
);
