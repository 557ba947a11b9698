/** `mq-raft site`: zones, regions and what a broker group survives. */

import type { Command } from 'commander';
import type { Run } from '../invocation/invocation.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { failOverVerb } from './fail-over/fail-over.ts';
import { liftVerb } from './lift.ts';
import { locateVerb } from './locate.ts';
import { reconcileVerb } from './reconcile/reconcile.ts';
import { setVerb } from './set.ts';
import { showVerb } from './show.ts';
import { switchOverVerb } from './switch-over.ts';

const VERBS: readonly Verb[] = [
  showVerb,
  setVerb,
  locateVerb,
  liftVerb,
  switchOverVerb,
  failOverVerb,
  reconcileVerb,
];

export function addSiteCommand(program: Command, run: Run): readonly Command[] {
  const description = 'manage zones and regions, and what a broker group survives';
  return addNoun(program, { name: 'site', description, verbs: VERBS }, run);
}
