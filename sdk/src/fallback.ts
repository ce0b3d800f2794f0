import { openChannel } from "./runtime.js";

/** How many event streams of a site stay open. Over HTTP/1.1, all tabs share six connections to a host. */
const maxOpen = 3;
/** The pauses before each try of a WebSocket. The last one repeats. */
const probePauses = [1000, 10_000, 30_000, 60_000];

interface Owner {
  /** Tries a WebSocket beside the events, until the signal ends it. */
  probe(signal: AbortSignal): void;
  /** Called once, when newer streams need the connection. */
  displaced(): void;
}

/** The time for which a stream uses server-sent events. It leaves connections for clicks, and looks for a way back. */
export class Fallback {
  /** Whether the stream must hang up after each message. */
  displaced = false;

  readonly #tabs = openChannel("likectl streams");
  #probe: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(private readonly owner: Owner) {
    const began = Date.now() + Math.random();
    let newer = 0;
    this.#tabs?.addEventListener("message", ({ data: otherBegan }: MessageEvent<number>) => {
      if (otherBegan > began) newer++;
      if (newer < maxOpen || this.displaced) return;
      this.displaced = true;
      owner.displaced();
    });
    this.#tabs?.postMessage(began);

    this.#probeLater(0);
  }

  end() {
    clearTimeout(this.#timer);
    this.#probe?.abort();
    this.#tabs?.close();
  }

  #probeLater(tries: number) {
    const pause = probePauses[Math.min(tries, probePauses.length - 1)];
    this.#timer = setTimeout(() => {
      this.#probe?.abort();
      this.#probe = new AbortController();
      this.#probeLater(tries + 1);
      this.owner.probe(this.#probe.signal);
    }, pause);
  }
}
