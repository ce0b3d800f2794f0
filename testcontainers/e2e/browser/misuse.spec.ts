import { readFileSync, writeFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { Client, configure } from "likectl";
import { Likes, verifyWebhook } from "likectl/server";
import { test as base, freeAddress, likectl, listen, type Server } from "./server";

// biome-ignore lint/suspicious/noExplicitAny: these tests make the calls that JavaScript allows and the types forbid
type Any = any;

const test = base.extend<{ server: Server; likes: Record<keyof Likes, Any> }>({
  server: async ({ serve }, use, info) => {
    writeFileSync(info.outputPath("likectl.yaml"), await likectl("config", "init", "--short"));
    await use(await serve(["-c", info.outputPath("likectl.yaml")]));
  },
  likes: ({ server }, use) => use(new Likes({ url: server.url, secret: readFileSync(`${server.data}/secret`) })),
});

const post = { type: "post", id: "p1" };
const secret = new Uint8Array(32);

/** Values without a text of their own, and a part of the error that each gets. */
const misuses: [unknown, string][] = [
  [Promise.resolve("ann"), "add await"],
  // biome-ignore lint/suspicious/noThenProperty: an ORM's query is such an object
  [{ then() {}, toString: () => "select 1" }, "add await"],
  [`${Promise.resolve("ann")}`, "add await"],
  [{ id: "ann" }, "is an object"],
  [Object.create(null), "is an object"],
  [new (class User {})(), "is an object"],
  [{ toJSON: () => ({ _id: "ann" }), toString: () => "{ _id: 'ann' }" }, "is an object"],
  [new Map(), "is an object"],
  [new Error("no session"), "is an object"],
  [["ann"], "is an array"],
  [() => "ann", "is a function"],
  [true, "is a boolean"],
  [Symbol("ann"), "is a symbol"],
  [2 ** 60, "pass it as a string"],
];

/** For each call, its arguments with `x` in each place that takes an id or a name. */
const calls = (x: unknown) => {
  const items = [
    { type: "post", id: x },
    { type: x, id: "p1" },
    { item_type: "post", item_id: x },
  ];
  const withItem = (before: unknown[], ...after: unknown[]) => items.map((item) => [...before, item, ...after]);
  const userAndItem = [[x, post], ...withItem(["ann"])];
  const twoUsers = [
    [x, "bob"],
    ["ann", x],
  ];
  const tops = [[x], ["post", { owner_id: x }], ["post", { owner: x }], ["post", { topic: x }]];
  const lists = [...items.map((item) => [[post, item], ["likes"]]), [[post], [x]]];
  const server = {
    signToken: [[x]],
    erase: [[x]],
    like: [...userAndItem, ["ann", post, x]],
    unlike: [...userAndItem, ["ann", post, x]],
    view: [...userAndItem, ...withItem([undefined])],
    views: [[x, [post]], ...items.map((item) => ["ann", [post, item]]), ["ann", [post], { counter: x }]],
    share: [...userAndItem, ["ann", post, { eventId: x }]],
    likers: userAndItem,
    likersPage: [...userAndItem, ["ann", post, { cursor: x }]],
    liked: [[x], ["ann", { type: x }]],
    likedPage: [[x], ["ann", { type: x }]],
    totals: [[x]],
    followedLikers: [
      [x, "post", ["p1"]],
      ["ann", x, ["p1"]],
      ["ann", "post", [x]],
    ],
    history: userAndItem,
    allLikers: withItem([]),
    reactions: [[x, [post]], ...lists.map((list) => ["ann", ...list])],
    top: [[x, "post"], ...tops.map((top) => [undefined, ...top])],
    changes: [[x], ["now", { counters: [x] }]],
    setItem: [...withItem([], {}), [post, { owner: x }], [post, { owner_id: x }], [post, { topic: x }]],
    deleteItem: withItem([]),
    block: twoUsers,
    unblock: twoUsers,
    follow: twoUsers,
    unfollow: twoUsers,
    setLikes: userAndItem.map(([user, item]) => [[{ user, item }]]),
    setItems: [...items.map((item) => [[{ item }]]), [[{ item: post, owner: x }]]],
    setBlocks: [
      ...twoUsers.map(([blocker, blocked]) => [[{ blocker, blocked }]]),
      ...items.map((item) => [[{ item, blocked: "bob" }]]),
    ],
    setFollows: twoUsers.map(([follower, followee]) => [[{ follower, followee }]]),
  };
  const browser = {
    set: [...withItem([], true), [post, true, x]],
    view: [...withItem([]), [post, x]],
    views: [...items.map((item) => [[post, item]]), [[post], { counter: x }], [[post], { eventId: x }]],
    share: [...withItem([]), [post, { eventId: x }]],
    likersPage: withItem([]),
    likedPage: [[{ type: x }], [{ cursor: x }]],
    reactions: lists,
    watch: lists,
    top: tops,
    history: withItem([]),
    followedLikers: [
      [x, ["p1"]],
      ["post", [x]],
      ["post", ["p1"], x],
    ],
    changes: [[{ cursor: x }]],
    version: withItem([]),
    remember: withItem([], "v"),
  };
  return { server, browser };
};

/** Makes a call of any kind, and returns what it throws. */
async function failureOf(sdk: Any, name: string, args: unknown[]): Promise<Any> {
  try {
    const result = await sdk[name](...args);
    if (typeof result === "function") result();
    await result?.next?.();
  } catch (error) {
    return error;
  }
}

function* everyCall(url: string, x: unknown): Generator<[unknown, string, unknown[]]> {
  const { server, browser } = calls(x);
  for (const [sdk, table] of [
    [new Likes({ url, secret }), server],
    [new Client(url), browser],
  ] as const) {
    const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(sdk));
    expect(methods.filter((name) => !(name in table || /^(constructor|url|token)$/.test(name)))).toEqual([]);
    for (const [name, all] of Object.entries(table)) for (const args of all) yield [sdk, name, args];
  }
}

test("every call refuses an id without a text of its own, and sends nothing", async () => {
  const sent: unknown[] = [];
  const url = await listen((request, response) => response.writeHead(418).end(String(sent.push(request.url))));
  const accepted: string[] = [];
  for (const [i, [value, reason]] of misuses.entries()) {
    for (const [sdk, name, args] of everyCall(url, value)) {
      const error = await failureOf(sdk, name, args);
      if (error?.code !== "invalid" || !error.message.includes(reason)) accepted.push(`${name}, misuse ${i}: ${error}`);
    }
  }
  expect(accepted).toEqual([]);

  const likes = new Likes({ url, secret });
  const later = Promise.resolve(post);
  for (const [name, args, reason] of [
    ["like", [undefined, post], "user is missing"],
    ["signToken", [0], "user is missing"],
    ["block", ["ann", null], "blocked is missing"],
    ["like", ["ann", { type: "post" }], "item.id is missing"],
    ["like", ["ann", "p1"], "item must be {type, id}"],
    ["like", ["ann", later], "item is a promise"],
    ["reactions", ["ann", post], "items must be an array"],
    ["top", ["ann", "post", later], "is a promise"],
    ["setItem", [post, later], "settings is a promise"],
    ["setItem", [post, { visiblity: "private" }], "no setting visiblity"],
    ["setItem", [post, { owner: "ann", owner_id: "bob" }], "differ"],
    ["signToken", ["ann", "15m"], "seconds must be a number"],
  ] as [string, unknown[], string][]) {
    expect(String(await failureOf(likes, name, args))).toContain(reason);
  }
  expect(sent).toEqual([]);
});

test("every call keeps a proxy's status, and opts out of a framework's cache", async () => {
  let status = 0;
  const url = await listen((_, response) => response.writeHead(status).end("<html>Forbidden</html>"));
  const [original, modes] = [globalThis.fetch, new Set()];
  globalThis.fetch = (input, init) => {
    modes.add(init?.cache);
    return original(input, init);
  };
  try {
    for (status of [403, 200]) {
      for (const [sdk, name, args] of everyCall(url, "likes")) {
        if (/^(signToken|watch|version|remember)$/.test(name)) continue;
        const error = await failureOf(sdk, name, args);
        expect([error.status, error.temporary], name).toEqual([status, false]);
        expect(error.message).toContain("check the option url");
      }
    }
  } finally {
    globalThis.fetch = original;
  }
  expect([...modes]).toEqual(["no-store"]);
  status = 502;
  expect((await failureOf(new Likes({ url, secret }), "like", ["ann", post])).temporary).toBe(true);
});

test("ids with a text of their own and the API's spellings work, and an unknown option warns", async ({
  likes,
  server,
}) => {
  const objectId = (hex: string) => ({ toString: () => hex, toJSON: () => hex });
  const ids = [objectId("507f1f77"), new URL("https://example.com/a"), { toString: () => "long" }, 7, 2n ** 60n];
  for (const id of ids) {
    const item = { type: "post", id };
    await likes.like(id, item);
    expect(await likes.reactions(String(id), [item])).toMatchObject([{ counts: { likes: 1 }, mine: ["likes"] }]);
    expect(JSON.parse(atob((await likes.signToken(id)).split(".")[1])).sub).toBe(String(id));
    expect(await likes.unlike(id, { item_type: "post", item_id: id })).toMatchObject({ count: 0 });
  }

  await likes.setItem(post, { owner_id: "ann" });
  await likes.block("ann", "bob");
  await expect(likes.like("bob", post)).rejects.toMatchObject({ code: "not_found" });
  await likes.like("eve", post, "saves");
  const saves = async () => (await likes.changes(undefined, { counter: "saves" }).next()).value.changes;
  await expect.poll(saves).toMatchObject([{ user_id: "eve", owner_id: "ann" }]);

  // Dropping user_id would show a service's view.
  const service = new Client(server.url, await likectl("token", "--user=1", "--scope=service", "--data", server.data));
  await expect(service.history(post, { user_id: "bob" } as Any)).rejects.toMatchObject({ code: "not_found" });

  const [original, warnings] = [console.warn, [] as string[]];
  console.warn = (text) => warnings.push(text);
  try {
    await likes.like("eve", post);
    const top = () => likes.top("eve", "post", { owner: "ann", windwo: "1h" }).catch(String);
    await expect.poll(top).toMatchObject([{ item_id: "p1" }]);
    await top();
    configure({ url: "/likes", tokenURL: "/token" } as Any);
  } finally {
    console.warn = original;
  }
  expect(warnings).toEqual([expect.stringMatching(/windwo.*window/), expect.stringMatching(/tokenURL.*tokenUrl/)]);
});

test("a signed-out viewer never has the service's rights, also beyond the address's limit", async ({ serve }, info) => {
  const settings = { embedded: true, limits: { view: [{ limit: 3, window: "24h" }] } };
  writeFileSync(info.outputPath("likectl.yaml"), JSON.stringify(settings));
  const { url, data } = await serve(["-c", info.outputPath("likectl.yaml")]);
  const likes = new Likes({ url, secret: readFileSync(`${data}/secret`) });
  const [open, closed, hidden] = [
    { type: "post", id: "1" },
    { type: "post", id: "2" },
    { type: "post", id: "3" },
  ];
  await likes.setItem(closed, { owner: "7", visibility: "private" });
  await likes.setItem(hidden, { owner: "7", counts: "hidden" });
  for (const [i, viewer] of [undefined, null, "", undefined].entries()) {
    await expect(likes.view(viewer, closed)).rejects.toMatchObject({ status: 404, code: "not_found" });
    expect(await likes.view(viewer, hidden)).not.toHaveProperty("count");
    expect(await likes.view(viewer, open)).toMatchObject({ count: i + 1 });
  }
  expect(await likes.reactions("7", [closed], ["views"])).toMatchObject([{ counts: { views: 0 } }]);
});

test("the secret comes from the environment, and errors say what to do", async ({ serve }) => {
  const { url, data } = await serve();
  const [bytes, item] = [readFileSync(`${data}/secret`), { type: "post", id: "1" }];
  try {
    for (const encoding of ["base64", "base64url", "hex"] as const) {
      process.env.LIKECTL_SECRET = `${bytes.toString(encoding)}\n`;
      expect(await new Likes({ url }).like("7", item)).toMatchObject({ count: 1 });
    }
    process.env.LIKECTL_SECRET = "hunter2";
    expect(() => new Likes({ url })).toThrow(/^LIKECTL_SECRET must be.*base64/);
  } finally {
    delete process.env.LIKECTL_SECRET;
  }
  expect(() => new Likes({ url })).toThrow("LIKECTL_SECRET");
  for (const wrong of [undefined, "localhost:8080"])
    expect(() => new Likes({ url: wrong, secret } as Any)).toThrow("option url");

  const like = (options: object, user = "7", liked = item) =>
    new Likes({ url, secret: bytes, ...options }).like(user, liked);
  await expect(like({ secret })).rejects.toThrow("the secret must be that of the server");
  await expect(like({ url: `${url}/v1` })).rejects.toThrow("without /v1");
  await expect(like({ url: `http://${await freeAddress()}` })).rejects.toThrow(/ECONNREFUSED.*check that likectl runs/);
  await expect(like({}, "ann")).rejects.toThrow("set ids.users to text");
  await expect(like({}, "7", { type: "psot", id: "1" })).rejects.toThrow("post, reel, comment");
  await expect(new Client(url).set(item, true)).rejects.toThrow("needs the option token");
  await expect(new Client(url.replace("//", "//me:hunter2@")).set(item, true)).rejects.toThrow(/^(?!.*hunter2)/);

  await expect(verifyWebhook("whsec_", {}, { data: {} } as Any)).rejects.toThrow("needs the raw body");
  await expect(verifyWebhook("whsec_", {}, Promise.resolve("") as Any)).rejects.toThrow("add await");
});
