// How a call of the npm clients ends: by its signal, by a proxy's response, or behind a later click.
import { getEventListeners, once } from "node:events";
import type { IncomingMessage } from "node:http";
import { expect, test } from "@playwright/test";
import { Client } from "likectl";
import { Likes } from "likectl/server";
import { freeAddress, listen } from "./server";

const post = { type: "post", id: "1" };
const secret = new Uint8Array(32);

type Calls = Record<Exclude<keyof Likes, "signToken">, () => Promise<unknown>>;

const everyCall = (likes: Likes, options: { signal: AbortSignal }): Calls => ({
  like: () => likes.like("7", post, "likes", options),
  unlike: () => likes.unlike("7", post, undefined, options),
  view: () => likes.view(undefined, post, options),
  views: () => likes.views("7", [post], options),
  share: () => likes.share("7", post, options),
  reactions: () => likes.reactions("7", [post], undefined, { ...options, within: 60_000 }),
  likers: () => likes.likers("7", post, options).next(),
  likersPage: () => likes.likersPage("7", post, options),
  allLikers: () => likes.allLikers(post, options).next(),
  followedLikers: () => likes.followedLikers("7", "post", ["1"], "likes", options),
  liked: () => likes.liked("7", options).next(),
  likedPage: () => likes.likedPage("7", options),
  totals: () => likes.totals("7", options),
  top: () => likes.top("7", "post", options),
  history: () => likes.history("7", post, options),
  changes: () => likes.changes("now", options).next(),
  setItem: () => likes.setItem(post, { locked: true }, options),
  deleteItem: () => likes.deleteItem(post, options),
  block: () => likes.block("7", "8", options),
  unblock: () => likes.unblock("7", "8", options),
  follow: () => likes.follow("7", "8", options),
  unfollow: () => likes.unfollow("7", "8", options),
  setLikes: () => likes.setLikes([{ user: "7", item: post }], options),
  setItems: () => likes.setItems([{ item: post, locked: true }], options),
  setBlocks: () => likes.setBlocks([{ blocker: "7", blocked: "8" }], options),
  setFollows: () => likes.setFollows([{ follower: "7", followee: "8" }], options),
  erase: () => likes.erase("7", options),
});

test("a signal ends every call of the server client, and closes its connection", async () => {
  let arrived = (_: IncomingMessage) => {};
  const likes = new Likes({ url: await listen((request) => arrived(request)), secret });

  for (const name of Object.keys(everyCall(likes, new AbortController())) as (keyof Calls)[]) {
    const controller = new AbortController();
    const arrival = new Promise<IncomingMessage>((resolve) => {
      arrived = resolve;
    });
    const result = everyCall(likes, { signal: controller.signal })
      [name]()
      .catch((error) => error);
    const request = await arrival;
    const closed = once(request.resume().socket, "close");

    controller.abort("enough");
    const uncertain = request.method !== "GET" && name !== "reactions";
    const aborted = { code: "aborted", cause: "enough", temporary: false, uncertain };
    expect(await result, name).toMatchObject(name === "changes" ? { done: true } : aborted);
    await closed;
  }
});

test("a signal ends a call before its request, and keeps no listener", async () => {
  let requests = 0;
  const url = await listen((_, response) => response.end(JSON.stringify({ count: ++requests })));
  const likes = new Likes({ url, secret });
  const unsent = { code: "aborted", uncertain: false };

  await expect(likes.like("7", post, "likes", { signal: AbortSignal.abort() })).rejects.toMatchObject(unsent);
  const waiting = new Likes({ url, token: () => new Promise(() => {}) });
  await expect(waiting.like("7", post, "likes", { signal: AbortSignal.timeout(10) })).rejects.toMatchObject(unsent);
  expect(requests).toBe(0);

  const { signal } = new AbortController();
  await likes.like("7", post, "likes", { signal });
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("an error says whether the write may have been applied", async () => {
  let answer = { status: 0, body: "" };
  const url = await listen((_, response) => response.writeHead(answer.status).end(answer.body));
  const own = (error: string) => JSON.stringify({ type: `urn:likectl:error:${error}`, error });
  const likes = new Likes({ url, secret });

  for (const [status, body, code, uncertain] of [
    [504, "<html>", "uncertain", true],
    [502, `{"error": "Bad Gateway"}`, "uncertain", true],
    [404, "<html>", "unknown", true],
    [429, "<html>", "unknown", false],
    [503, own("timeout"), "timeout", true],
    [503, own("unavailable"), "unavailable", false],
    [404, own("not_found"), "not_found", false],
  ] as const) {
    answer = { status, body };
    for (const write of [() => likes.like("7", post), () => new Client(url).set(post, true)]) {
      const error = await write().catch((thrown) => thrown);
      expect(error).toMatchObject({ status, code, uncertain });
      if (code === "uncertain") expect(error.message).toMatch(/^(?!.*option url).*may have been applied/);
    }
    await expect(likes.reactions("7", [post])).rejects.toMatchObject({ status, uncertain: false });
  }

  const like = (url: string) => new Likes({ url, secret }).like("7", post);
  const cut = await listen((request) => request.socket.destroy());
  await expect(like(cut)).rejects.toMatchObject({ code: "network", uncertain: true });
  await expect(like(`http://${await freeAddress()}`)).rejects.toMatchObject({ code: "network", uncertain: false });
});

test("a superseded write returns the stored state", async () => {
  const lost = { status: "superseded", count: 3, user_liked: false, changed: false } as const;
  const results = [lost, { status: "superseded", count: 1, user_saved: true }];
  const url = await listen(({ url }, response) =>
    response.end(JSON.stringify(url === "/v1/like" ? lost : { results })),
  );
  const likes = new Likes({ url, secret });

  for (const { status, user_liked } of [await likes.like("7", post), await new Client(url).set(post, true)]) {
    expect([status === "superseded", user_liked]).toEqual([true, false]);
  }
  const like = { user: "7", item: post };
  expect(await likes.setLikes([like, { ...like, counter: "saves", remove: true }])).toEqual(results);
});
