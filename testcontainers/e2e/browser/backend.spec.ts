import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect } from "@playwright/test";
import { Likes, verifyWebhook } from "likectl/server";
import { likectl, test } from "./server";

async function users(likers: AsyncIterable<{ user_id: string }>): Promise<string[]> {
  const all = [];
  for await (const { user_id } of likers) all.push(user_id);
  return all;
}

test("the server entry makes every call", async ({ serve }, info) => {
  const messages: { headers: IncomingHttpHeaders; body: Buffer }[] = [];
  const receiver = createServer(async (request, response) => {
    messages.push({ headers: request.headers, body: await buffer(request) });
    response.end();
  });
  await once(receiver.listen(0, "127.0.0.1").unref(), "listening");
  const newSecret = () => `whsec_${randomBytes(32).toString("base64")}\n`;
  const [secret, secretFile, file] = [newSecret(), info.outputPath("webhook.secret"), info.outputPath("likectl.yaml")];
  const hook = JSON.stringify({
    url: `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`,
    secret_file: secretFile,
  });
  writeFileSync(secretFile, secret);
  writeFileSync(file, (await likectl("config", "init", "--short")).replace("changes: {", `$&webhooks: [${hook}], `));
  const { url, data } = await serve(["-c", file]);
  const likes = new Likes({ url, secret: readFileSync(`${data}/secret`) });
  const [item, bob] = [{ type: "post", id: "a/b?c=1,2" }, "auth0|b/ö b"];
  const seenBy = async (viewer?: string) => (await likes.reactions(viewer, [item], ["\u2764", "vote"]))[0];
  const unseen = { counts: {}, error: { error: "not_found" } };
  const feed = likes.changes("now");
  await feed.next();

  await likes.setItem(item, { owner: "ann", visibility: "followers" });
  await expect(likes.like(bob, item)).rejects.toMatchObject({ status: 404, temporary: false });
  await likes.follow(bob, "ann");
  expect(await likes.like(bob, item, "❤️")).toMatchObject({ count: 1 });
  await likes.like(bob, item, "downvote");
  expect(await likes.view(bob, item)).toMatchObject({ count: 1 });
  expect(await seenBy(bob)).toMatchObject({
    counts: { "\u2764": 1, vote: -1 },
    mine: expect.arrayContaining(["\u2764"]),
  });
  expect(await seenBy()).toMatchObject(unseen);
  await expect(users(likes.likers("ann", item, { counter: "downvote" }))).rejects.toMatchObject({ code: "hidden" });
  await expect(users(likes.likers("", item))).rejects.toMatchObject({ code: "invalid" });
  expect(await users(likes.allLikers(item, { counter: "downvote" }))).toEqual([bob]);
  await expect.poll(() => likes.top(bob, "post", { counter: "❤️" }).catch(String)).toMatchObject([{ item_id: item.id }]);
  expect(await likes.top(undefined, "post", { counter: "❤️" })).toEqual([]);
  await likes.setItem(item, { topic: "a&b" });
  const filter = { counter: "❤️", window: "30d", owner_id: "ann", topic: "a&b" } as const;
  await expect.poll(() => likes.top(bob, "post", filter)).toHaveLength(1); // it may follow the all-time list
  expect((await likes.history(bob, item, { counter: "❤️", days: 2 })).map((day) => day.count).sort()).toEqual([0, 1]);
  await expect(likes.history(undefined, item)).rejects.toMatchObject({ code: "not_found" });
  expect((await feed.next()).value.changes[0]).toMatchObject({ user_id: bob, owner_id: "ann", counter: "❤️" });
  expect(await likes.unlike(bob, item, "downvote")).toMatchObject({ count: 0 });

  await expect.poll(() => messages.length).toBeGreaterThan(0);
  const { headers = {}, body = "" } = messages[0] ?? {};
  expect((await verifyWebhook(newSecret() + secret, headers, body)).changes[0]?.user_id).toBe(bob);
  expect((await verifyWebhook(secret, new Headers(headers as HeadersInit), String(body))).gap).toBe(false);
  await expect(verifyWebhook(newSecret(), headers, body)).rejects.toThrow("not signed");
  await expect(verifyWebhook(secret, headers, `${body} `)).rejects.toThrow("not signed");
  await expect(verifyWebhook(secret, { ...headers, "webhook-timestamp": "1" }, body)).rejects.toThrow("timestamp");
  await expect(verifyWebhook("", headers, body)).rejects.toThrow("whsec_");

  await likes.block("ann", bob);
  expect(await seenBy(bob)).toMatchObject(unseen);
  await likes.unblock("ann", bob);
  expect((await seenBy(bob))?.error).toBeUndefined();
  await likes.unfollow(bob, "ann");
  expect(await seenBy(bob)).toMatchObject(unseen);
  expect(await likes.erase(bob)).toHaveProperty("signature");
  expect(await seenBy("ann")).toMatchObject({ counts: { "\u2764": 0 } });
  await likes.deleteItem(item);
  expect(await seenBy("ann")).toMatchObject(unseen);

  const byToken = new Likes({
    url,
    token: await likectl("token", "--user", "1", "--scope", "service", "--data", data),
  });
  const [popular, fans] = [{ type: "post", id: "popular" }, Array.from({ length: 120 }, (_, i) => `fan${i}`)];
  await Promise.all(fans.map((fan) => byToken.like(fan, popular)));
  expect((await users(byToken.likers("ann", popular))).sort()).toEqual(fans.sort());
  await expect(byToken.changes("no cursor").next()).rejects.toMatchObject({ status: 400 });
});
