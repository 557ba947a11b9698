/** The pods of Kubernetes manifests, as the kubelet would start them. */
import { ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';

interface SecretKey {
  readonly name: string;
  readonly key: string;
}

interface Container {
  readonly image: string;
  readonly command: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly secretKeyRef?: SecretKey;
      readonly fieldRef?: { readonly fieldPath: string };
    };
  }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly lifecycle?: Readonly<Record<string, { readonly exec: { readonly command: string[] } }>>;
}

export interface PodSpec {
  readonly shareProcessNamespace?: boolean;
  readonly volumes: readonly { name: string; secret: { readonly secretName: string } }[];
  readonly containers: readonly [Container];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: { readonly template: { readonly spec: PodSpec } };
}

/** By kind and name, because the order is Helm's. */
export function manifestsOf(text: string): Readonly<Record<string, Manifest>> {
  const all = parseAllDocuments(text).flatMap((each) => (each.toJS() as Manifest | null) ?? []);
  return Object.fromEntries(all.map((each) => [`${each.kind}/${each.metadata.name}`, each]));
}

export function manifestsIn(directory: string): Readonly<Record<string, Manifest>> {
  const read = (file: string): string => readFileSync(join(directory, file), 'utf8');
  return manifestsOf(['broker.yaml', 'namesrv.yaml'].map(read).join('---\n'));
}

export function podOf(
  manifests: Readonly<Record<string, Manifest>>,
  pod: string,
  secretOf: (place: SecretKey) => string | null = () => null,
) {
  const spec = manifests[`StatefulSet/${pod.replace(/-\d+$/, '')}`]?.spec.template.spec;
  ok(spec !== undefined, `no StatefulSet has the pod ${pod}`);
  const [container] = spec.containers;
  const variables: Record<string, string> = {};
  for (const { name, value, valueFrom } of container.env ?? []) {
    const place = valueFrom?.secretKeyRef;
    // Kubernetes refuses a number or a boolean.
    ok(valueFrom !== undefined || typeof value === 'string', `${name} is no string`);
    const expanded = value?.replaceAll(/\$\((\w+)\)/g, (all, key: string) => variables[key] ?? all);
    // The downward API gives no zone for a pod that is bound to no node.
    const own = valueFrom?.fieldRef?.fieldPath === 'metadata.name' ? pod : '';
    const found = expanded ?? (place === undefined ? own : secretOf(place));
    if (found !== null) variables[name] = found;
  }
  return { spec, container, variables };
}
