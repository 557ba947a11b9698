/**
 * The producers connected to this node, over any protocol. Each endpoint registers a source. The leader uses them for
 * transaction checks.
 */
import type { ProducersOfTopic, TransactionCheckRequest } from '../../common/broker-api.ts';

export interface ProducerSource {
  /** null: no producer publishes to the topic. */
  producersOf(topic: string): ProducersOfTopic | null;
  /** Producer groups whose members do not announce their topics. */
  groups?(): readonly string[];
  /** @returns false if no producer could be asked */
  check(request: TransactionCheckRequest): boolean;
}

export class ProducerStreams implements ProducerSource {
  readonly #sources: ProducerSource[] = [];

  add(source: ProducerSource): void {
    this.#sources.push(source);
  }

  producersOf(topic: string): ProducersOfTopic | null {
    const found = this.#sources.flatMap((source) => source.producersOf(topic) ?? []);
    return found.find(({ isProven }) => isProven) ?? found[0] ?? null;
  }

  groups(): readonly string[] {
    return [...new Set(this.#sources.flatMap((source) => source.groups?.() ?? []))];
  }

  check(request: TransactionCheckRequest): boolean {
    return this.#sources.some((source) => source.check(request));
  }
}
