import { deepEqual, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { CONTRIBUTORS_PAGES, PAGES, USERS_PAGES } from './pages.ts';

const USERS_INDEX = 'docs/README.md';
/** The users' index leaves the task pages to this one. */
const OPERATORS_GUIDE = 'docs/operations.md';
const CONTRIBUTORS_INDEX = 'CONTRIBUTING.md';

/** A link to a folder counts for the pages in it. */
function pagesLinkedFrom(page: string, text = readFileSync(page, 'utf8')): readonly string[] {
  const links = text.matchAll(/\]\(([^)#\s]+)/g);
  const targets = [...links].map(([, link = '']) => join(dirname(page), link));
  return PAGES.filter((each) => targets.includes(each) || targets.includes(`${dirname(each)}/`));
}

test("every page of the users' manual is linked from its index or the operator's guide", () => {
  const reached = [
    USERS_INDEX,
    ...pagesLinkedFrom(USERS_INDEX),
    ...pagesLinkedFrom(OPERATORS_GUIDE),
  ];
  deepEqual(
    USERS_PAGES.filter((page) => !reached.includes(page)),
    [],
  );
});

test("the users' index names none of the contributors' pages but their index", () => {
  deepEqual(
    pagesLinkedFrom(USERS_INDEX).filter((page) => CONTRIBUTORS_PAGES.includes(page)),
    [CONTRIBUTORS_INDEX],
  );
});

test("the contributors' index names all of their pages, and no other", () => {
  const sections = readFileSync(CONTRIBUTORS_INDEX, 'utf8').split(/^## /m);
  const index = sections.find((section) => section.startsWith("The contributors' pages"));
  ok(index !== undefined);
  deepEqual(
    pagesLinkedFrom(CONTRIBUTORS_INDEX, index),
    CONTRIBUTORS_PAGES.filter((page) => page !== CONTRIBUTORS_INDEX),
  );
});
