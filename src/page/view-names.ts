/** The views of the page, in their order. */
export const VIEWS = [
  'safety',
  'topics',
  'groups',
  'clients',
  'messages',
  'letters',
  'waiting',
  'placement',
  'sites',
  'operations',
  'users',
  'quotas',
  'settings',
  'audit',
] as const;
export type MenuView = (typeof VIEWS)[number];
/** The account of a topic is reached from the topic. */
export type View = MenuView | 'account';
