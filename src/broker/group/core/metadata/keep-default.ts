/**
 * Whether new topics keep what is unconsumed. A leader that has the setting `keep-unconsumed` writes it into the log,
 * so that members without it, such as those that joined later, do the same.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { isReservedKind, TRACE_TOPIC } from '../../../../protocol/reserved-topics.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { keepingTopics, NEW_TOPICS } from '../../../../store/state/features/keeping/tables.ts';
import type { Settings } from './settings.ts';
import { keepingCommands, topicSettingCommands } from './topic-settings.ts';

export class KeepDefault {
  readonly #state: DerivedState;
  readonly #settings: Settings;

  constructor(state: DerivedState, settings: Settings) {
    this.#state = state;
    this.#settings = settings;
  }

  /** null if the setting has no value; the default that a leader last wrote into the log then applies. */
  get #setting(): boolean | null {
    const { own, recorded } = this.#settings;
    return recorded['keep-unconsumed'] ?? own['keep-unconsumed'] ?? null;
  }

  /**
   * The commands that follow the topic's `topicPut`, if it needs one.
   * @param wanted absent: a new topic gets the default, and an existing topic stays as it is
   */
  commandsFor(topic: string, wanted: boolean | undefined): readonly Command[] {
    const isNew = this.#state.topic(topic) === null;
    if (this.#state.featureLevel < LEVEL_OF.keepOwed) {
      const keepsUnconsumed = wanted ?? (isNew ? this.#appliesTo(topic) : undefined);
      return topicSettingCommands(this.#state, topic, { keepsUnconsumed });
    }
    const isRefused = isNew && !isReservedKind(topic) && !this.#settings.get('keep-unconsumed');
    return keepingCommands(this.#state, topic, wanted ?? (isRefused ? false : undefined));
  }

  /** The command that records this node's setting; null if the log has it already, or it is not set. */
  unrecorded(): Command | null {
    const keepsUnconsumed = this.#setting;
    if (keepsUnconsumed === null || this.#state.featureLevel < LEVEL_OF.keepUnconsumed) return null;
    return keepsUnconsumed === keepsByDefault(this.#state)
      ? null
      : { kind: 'keepDefaultPut', keepsUnconsumed };
  }

  /** Reserved topics follow the topics that they serve (keeping/needs.ts). Usually nobody consumes traces. */
  #appliesTo(topic: string): boolean {
    const isPossible = this.#state.featureLevel >= LEVEL_OF.keepUnconsumed;
    const isExempt = isReservedKind(topic) || topic === TRACE_TOPIC;
    return isPossible && !isExempt && (this.#setting ?? keepsByDefault(this.#state));
  }
}

/** The default for new topics, as recorded in the log. */
export function keepsByDefault(state: DerivedState): boolean {
  return state.rows(keepingTopics).get(NEW_TOPICS) !== null;
}
