/** The rolling upgrade from each release before the latest. */
import { RELEASES } from '../compat/releases.ts';
import { testRollingUpgrades } from './rolling-upgrade.ts';

testRollingUpgrades(RELEASES.slice(0, -1));
