import { query } from "./check.js";
import { Fallback } from "./fallback.js";
import { backoff, headersWith } from "./protocol.js";
import { fetchApi } from "./runtime.js";
/** Three of the server's heartbeats. */
const silence = 45_000;
/** Some proxies leave a WebSocket's handshake unanswered. */
const handshake = 10_000;
/** How often the page is asked for a new token, after one was refused. */
const tokenPoll = 5000;
/** How often a stream that may not keep its connection fetches the counts. */
const countPoll = 5000;
/** One connection for live counts: a WebSocket, or server-sent events where that fails. It reconnects by itself. */
export class Stream {
    source;
    listener;
    #wanted = "";
    #sent = "";
    #connection;
    #socket;
    /** Whether a message has arrived since the items were last sent. */
    #answered = false;
    #useEvents = false;
    /** Set from the first message by events until a WebSocket works. */
    #fallback;
    #failures = 0;
    /** Set while the stream is public because this token was refused, or none could be had. */
    #refused;
    #opened = false;
    #timer;
    constructor(source, listener) {
        this.source = source;
        this.listener = listener;
    }
    get tokenRefused() {
        return this.#refused !== undefined;
    }
    /** Replaces what is watched. */
    watch(items, counters) {
        this.#wanted = JSON.stringify(query(items, counters));
        if (this.#connection)
            this.#sendChange();
        else
            void this.#connect();
    }
    /** Connects again if the stream is open, with the visitor's current token. */
    renew() {
        this.#refused = undefined;
        if (this.#connection)
            void this.#connect();
    }
    close() {
        this.#endFallback();
        this.#disconnect();
    }
    #endFallback() {
        this.#fallback?.end();
        this.#fallback = undefined;
        this.#useEvents = false;
    }
    #disconnect() {
        clearTimeout(this.#timer);
        this.#connection?.abort();
        this.#connection = this.#socket = undefined;
        this.#answered = this.#opened = false;
    }
    /** The server takes one change in each interval, so changes are merged until it has answered the last. */
    #sendChange() {
        if (!this.#answered || this.#sent === this.#wanted)
            return;
        if (this.#socket)
            this.#socket.send(this.#request());
        else
            void this.#connect();
    }
    #request() {
        this.#answered = false;
        this.#sent = this.#wanted;
        return this.#sent;
    }
    #after(ms, step) {
        clearTimeout(this.#timer);
        this.#timer = setTimeout(step, ms);
    }
    async #connect() {
        this.#disconnect();
        this.#connection = new AbortController();
        const { signal } = this.#connection;
        this.#after(this.#useEvents ? silence : handshake, () => this.#retry());
        try {
            const token = await this.#token();
            if (signal.aborted)
                return;
            if (this.#refused)
                this.#awaitToken(signal);
            await (this.#useEvents ? this.#readEvents(token, signal) : this.#readSocket(token, signal));
        }
        catch {
            // Every failure is retried below.
        }
        if (!signal.aborted)
            this.#retry();
    }
    /** A WebSocket does not tell why it failed to open, so events are tried next. They also reveal a refused token. */
    #retry() {
        this.#useEvents = !this.#useEvents && !this.#socket;
        this.#answered = false;
        this.#connection?.abort();
        this.#after(backoff(this.#failures++), () => this.#connect());
        this.listener.lost?.();
    }
    async #token() {
        try {
            return this.#refused ? undefined : await this.source.token();
        }
        catch {
            this.#refused = {};
        }
    }
    #awaitToken(signal) {
        const poll = setInterval(async () => {
            const token = await this.source.token().catch(() => undefined);
            if (token && token !== this.#refused?.token && !signal.aborted)
                this.renew();
        }, tokenPoll);
        signal.addEventListener("abort", () => clearInterval(poll));
    }
    #openSocket(token, signal) {
        const protocols = token ? ["likectl", `bearer.${token}`] : ["likectl"];
        const socket = new WebSocket(`${this.source.url.replace(/^http/, "ws")}/v1/ws`, protocols);
        signal.addEventListener("abort", () => socket.close());
        return socket;
    }
    /** Returns from events to WebSockets, once one has delivered counts. */
    async #probe(signal) {
        const token = this.#refused ? undefined : await this.source.token();
        if (signal.aborted)
            return;
        const socket = this.#openSocket(token, signal);
        socket.onopen = () => socket.send(this.#wanted);
        socket.onmessage = ({ data }) => {
            if (signal.aborted || !JSON.parse(data).counts)
                return;
            this.#endFallback();
            void this.#connect();
        };
    }
    /** Frees the connection, and fetches the counts again later. */
    #pause() {
        this.#connection?.abort();
        this.#after(countPoll, () => this.#connect());
    }
    #readSocket(token, signal) {
        const socket = this.#openSocket(token, signal);
        socket.onopen = () => {
            this.#after(silence, () => this.#retry());
            socket.send(this.#request());
        };
        socket.onmessage = ({ data }) => {
            this.#socket = socket;
            this.#receive(data);
        };
        return new Promise((resolve) => socket.addEventListener("close", resolve));
    }
    /** Uses fetch, because EventSource can send neither a token nor a body. */
    async #readEvents(token, signal) {
        const request = { method: "POST", headers: headersWith(token), body: this.#request(), signal };
        const response = await fetchApi(`${this.source.url}/v1/stream`, request);
        if (response.status === 401)
            this.#refused = { token };
        if (!response.ok || !response.body)
            return;
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        let rest = "";
        for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
            const lines = (rest + chunk.value).split("\n");
            rest = lines.pop() ?? "";
            for (const line of lines)
                if (line.startsWith("data:") && !signal.aborted)
                    this.#receive(line.slice(5));
        }
    }
    #receive(data) {
        const message = JSON.parse(data);
        if (!message.counts)
            return; // it says why the server is about to close
        this.#failures = 0;
        this.#answered = true;
        this.#after(silence, () => this.#retry());
        if (this.#useEvents)
            this.#beginFallback();
        else
            this.#endFallback();
        if (!this.#opened)
            this.listener.opened?.();
        this.#opened = true;
        this.listener.update({ ...message, counts: message.counts });
        if (this.#fallback?.displaced)
            this.#pause();
        this.#sendChange();
    }
    #beginFallback() {
        this.#fallback ??= new Fallback({
            probe: (signal) => this.#probe(signal).catch(() => { }), // there is no token, or no WebSocket in this runtime
            displaced: () => this.#pause(),
        });
    }
}
