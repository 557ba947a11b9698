/** The files that a broker contributes to a support bundle. Secret settings never leave the process. */
import { availableParallelism, freemem, loadavg, release, totalmem } from 'node:os';
import { REDACTED, redact } from '../../../base/redact.ts';
import { BROKER_SETTINGS } from '../../../config/broker-settings.ts';
import type { SettingTable } from '../../../config/setting.ts';
import type { DiagnosticFile } from '../../../protocol/requests/activity.ts';
import { recentLog } from '../../process/logger.ts';
import { VERSION } from '../../process/version.ts';

export function diagnosticFiles(
  settings: Readonly<Record<string, unknown>>,
  metrics: string,
): readonly DiagnosticFile[] {
  const table: SettingTable = BROKER_SETTINGS.table;
  const secrets = Object.entries(settings).filter(
    ([key, value]) => table[key]?.isSecret === true && value !== null,
  );
  const shown = { ...settings, ...Object.fromEntries(secrets.map(([key]) => [key, REDACTED])) };
  const known = secrets.map(([, value]) => String(value));
  return [
    { name: 'settings.json', text: redact(json(shown), known) },
    { name: 'log.jsonl', text: redact(recentLog(), known) },
    { name: 'process.json', text: json(processFacts()) },
    { name: 'metrics.txt', text: metrics },
  ];
}

function processFacts(): object {
  return {
    mqRaft: VERSION,
    node: process.version,
    system: `${process.platform} ${release()} ${process.arch}`,
    uptimeSeconds: Math.round(process.uptime()),
    coreCount: availableParallelism(),
    loadAverages: loadavg(),
    totalMemoryBytes: totalmem(),
    freeMemoryBytes: freemem(),
    memory: process.memoryUsage(),
    resources: process.resourceUsage(),
  };
}

function json(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}
