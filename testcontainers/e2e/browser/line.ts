import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

interface Connection {
  client: Socket;
  server: Socket;
  /** The first line of its latest request. */
  request: string;
  silent: boolean;
}

/** A request that a line has kept, as a paused server's kernel would. */
interface Kept {
  data: Buffer[];
  hungUp: boolean;
}

const isStream = ({ request }: Connection) => /\/v1\/(ws|stream) /.test(request) && !request.startsWith("OPTIONS");

/** A TCP proxy between a browser and likectl, whose connections can go wrong. */
export class Line {
  url = "";
  passesWebSockets = true;
  /** While set, the next like or unlike is kept, and this holds it. */
  keepNextWrite: Kept | undefined;

  readonly #open = new Set<Connection>();
  readonly #port: number;

  constructor(server: string) {
    this.#port = Number(new URL(server).port);
  }

  async listen(): Promise<this> {
    const listener = createServer((client) => this.#accept(client));
    await once(listener.listen(0, "127.0.0.1").unref(), "listening");
    this.url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
    return this;
  }

  /** The kinds of the open streams: "ws" or "stream". */
  get streams(): string[] {
    return [...this.#open].filter(isStream).map(({ request }) => (request.includes("/ws") ? "ws" : "stream"));
  }

  /** Stops forwarding the open streams without closing them. */
  silenceStreams() {
    for (const connection of this.#open) connection.silent ||= isStream(connection);
  }

  /** Hands a kept request to the server, and hangs up if its client has. Returns the response, once it is sent. */
  async deliver({ data, hungUp }: Kept): Promise<{ response: Promise<string> }> {
    const server = connect(this.#port, "127.0.0.1");
    const response = once(server, "data").then(String);
    const request = Buffer.concat(data);
    await new Promise<unknown>((sent) => (hungUp ? server.end(request, () => sent(0)) : server.write(request, sent)));
    return { response };
  }

  #accept(client: Socket) {
    const server = connect(this.#port, "127.0.0.1");
    const connection = { client, server, request: "", silent: false };
    this.#open.add(connection);

    let kept: Kept | undefined;
    client.on("data", (data: Buffer) => {
      connection.request = /^[A-Z]+ \/.*/.exec(data.toString("latin1"))?.[0] ?? connection.request;
      if (this.keepNextWrite && /^(POST|DELETE) \/v1\/like/.test(connection.request)) {
        kept = this.keepNextWrite;
        this.keepNextWrite = undefined;
      }

      if (kept) kept.data.push(data);
      else if (!this.passesWebSockets && connection.request.includes("/v1/ws")) client.destroy();
      else server.write(data);
    });
    server.on("data", (data: Buffer) => connection.silent || client.write(data));

    client.on("close", () => {
      if (kept) kept.hungUp = true;
      this.#open.delete(connection);
      server.destroy();
    });
    server.on("close", () => kept || client.end());
    for (const socket of [client, server]) socket.on("error", () => {}); // "close" follows
  }
}
