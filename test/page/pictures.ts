/** Makes the pictures of docs/page.md: `npm run pictures`. */
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { clientOf } from '../interop/helpers/audit.ts';
import { owning } from '../interop/helpers/owner.ts';
import { TestCluster } from '../interop/helpers/test-cluster.ts';
import { browserPath, startBrowser } from './browser.ts';
import { aMessage, openShop } from './shop.ts';

const FOLDER = 'docs/images';
/** Messages in each five seconds, so that the chart has a shape. */
const TRAFFIC = [4, 9, 14, 12, 18, 26, 22, 30, 24, 28, 20, 25, 31, 36, 33, 40, 35, 38] as const;

interface Picture {
  readonly name: string;
  readonly view: string;
  readonly width: number;
  readonly height: number;
  readonly colorScheme: 'light' | 'dark';
}

const HOME: Picture = {
  name: 'page-safety',
  view: 'safety',
  colorScheme: 'light',
  width: 1_280,
  height: 1_030,
};
const MORE: readonly Picture[] = [
  {
    name: 'page-messages',
    view: `messages?topic=orders&tag=placed&sql=${encodeURIComponent("shop = 'osaka'")}`,
    colorScheme: 'light',
    width: 1_280,
    height: 800,
  },
  {
    name: 'page-message',
    view: 'messages?id=order-10150',
    colorScheme: 'light',
    width: 1_280,
    height: 900,
  },
  {
    name: 'page-phone',
    view: 'groups/billing',
    colorScheme: 'dark',
    width: 390,
    height: 700,
  },
];

async function openAt(browser: Browser, url: string, picture: Picture): Promise<Page> {
  const { colorScheme, height, view, width } = picture;
  const page = await browser.newPage({ colorScheme, locale: 'en', viewport: { width, height } });
  await page.goto(`${url}#/${view}`);
  await page.locator('main .card').last().waitFor();
  await page.locator('.loading').first().waitFor({ state: 'detached' });
  return page;
}

const save = (page: Page, { name }: Picture) =>
  page.screenshot({ path: join(FOLDER, `${name}.png`) });

await owning(async (owner) => {
  const path = browserPath();
  if (path === null) throw new Error('There is no chromium on the path (docs/TESTING.md)');
  const cluster = await TestCluster.start();
  owner.after(() => cluster.close());
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  await openShop(client);
  const browser = await startBrowser(path);
  owner.after(() => browser.close());
  const url = `http://${cluster.node('n1').http}/`;
  const home = await openAt(browser, url, HOME);
  for (const count of TRAFFIC) {
    await client.send(Array.from({ length: count }, (_, i) => aMessage('orders', `{"i":${i}}`)));
    await home.waitForResponse((response) => response.url().endsWith('/api/history'));
  }
  await save(home, HOME);
  for (const picture of MORE) await save(await openAt(browser, url, picture), picture);
});
