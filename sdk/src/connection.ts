// The credentials and requests of likectl/server.
import { checkOptions, userOf } from "./check.js";
import { headersWith, LikeError, type Token } from "./protocol.js";
import { request } from "./request.js";
import { unlessAborted } from "./signal.js";
import { secretOf, signJwt } from "./signing.js";
import { resolveToken } from "./token.js";

export interface Options {
  url: string;
  /** The 32 bytes of the file `secret` in the server's data folder, or their text. Default: LIKECTL_SECRET. */
  secret?: Uint8Array | string;
  /** A service token, instead of the secret. `signToken` then does not work. */
  token?: Token;
  /** The server's auth.issuer and auth.audience, if you changed them. */
  issuer?: string;
  audience?: string;
}

/** The user whose view a read returns, or undefined for a visitor who is signed out. */
export type Viewer = string | null | undefined;

/** What a request has beside its fields. */
export interface Extras {
  headers?: Record<string, string>;
  signal?: AbortSignal;
}

const environment = () => (globalThis as { process?: { env?: Record<string, string | undefined> } }).process?.env;

/** Sends requests to one server, as the service or for a viewer. */
export class Connection {
  readonly #options: Options & { secret?: Uint8Array };

  constructor(options: Options) {
    const url = /^https?:\/\//i.test(String(options?.url).trim()) && new URL(options.url).href.replace(/\/$/, "");
    if (!url) throw new TypeError('new Likes needs the option url, such as {url: "http://127.0.0.1:8080"}');
    checkOptions("Likes", options, ["url", "secret", "token", "issuer", "audience"]);
    const secret = options.secret || (options.token ? undefined : environment()?.LIKECTL_SECRET);
    if (!secret && !options.token) {
      throw new TypeError("new Likes needs the option secret or token, or the environment variable LIKECTL_SECRET");
    }
    const name = options.secret ? "the option secret" : "LIKECTL_SECRET";
    this.#options = { ...options, url, secret: secret ? secretOf(secret, name) : undefined };
  }

  sign(sub: string, scope: string, seconds: number): Promise<string> {
    const { secret, issuer = "likectl", audience = "likectl" } = this.#options;
    if (!secret) throw new TypeError("signToken needs the option secret; a service token cannot sign");
    return signJwt(secret, { iss: issuer, aud: audience, sub, scope, exp: Math.floor(Date.now() / 1000 + seconds) });
  }

  /** Requests for a signed-out visitor carry no token, because a service sees private items. */
  async as<T>(viewer: Viewer, method: string, route: string, fields: object, extras: Extras = {}): Promise<T> {
    if (viewer) return this.call(method, route, { ...fields, user_id: userOf(viewer, "viewer") }, extras);
    const [answer] = await this.#send<T>(method, route, fields, undefined, extras);
    return answer;
  }

  async call<T>(method: string, route: string, fields: object, extras: Extras = {}): Promise<T> {
    const [answer] = await this.sendAsService<T>(method, route, fields, extras);
    return answer;
  }

  async sendAsService<T>(method: string, route: string, fields: object, extras: Extras = {}): Promise<[T, Headers]> {
    const token = this.#options.token || (() => this.sign("1", "service", 900));
    try {
      const bearer = await unlessAborted(resolveToken(token), extras.signal);
      return await this.#send<T>(method, route, fields, bearer, extras);
    } catch (error) {
      if (error instanceof LikeError && error.code.startsWith("token_")) error.message = this.#explainRefusal(error);
      throw error;
    }
  }

  #explainRefusal({ code, message }: LikeError): string {
    const server = `the server at ${this.#options.url}`;
    if (this.#options.token) return `${message}; the option token must be a service token of ${server}`;
    const wrongTime = code === "token_expired" || /\bexp\b/.test(message);
    if (!wrongTime) return `${message}; the secret must be that of ${server}`;
    const now = new Date(Date.now()).toISOString();
    return `${server} refuses a new token, because its clock differs from this process's, which says ${now}; correct the clock, or in a test use the real time for this call`;
  }

  #send<T>(method: string, route: string, fields: object, token: string | undefined, { headers, signal }: Extras) {
    const init = { headers: headersWith(token, headers), signal };
    return request<T>(method, `${this.#options.url}/v1/${route}`, fields, init);
  }
}
