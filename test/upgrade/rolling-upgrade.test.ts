/** The rolling upgrade from the latest release. That from the earlier ones is a long test. */
import { RELEASES } from '../compat/releases.ts';
import { testRollingUpgrades } from './rolling-upgrade.ts';

testRollingUpgrades(RELEASES.slice(-1));
