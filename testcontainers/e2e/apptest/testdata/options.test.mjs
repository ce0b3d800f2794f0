import assert from "node:assert/strict";
import { test } from "node:test";
import { Likes } from "likectl/server";
import { startService } from "likectl/testing";

test("parallel services take a production file, and share nothing", async () => {
  const options = { config: "likectl.yaml", env: { LIKECTL_CHANGES_WEBHOOKS: "[]" } };
  const [first, second] = await Promise.all([startService(options), startService(options)]);
  const song = { type: "song", id: "7" };
  const own = new Likes({ url: first.url, secret: first.secret, issuer: "shop" });
  await own.like("1", song, "clap");
  assert.deepEqual((await own.reactions("1", [song], ["clap"]))[0].counts, { clap: 1 });
  assert.deepEqual((await second.reactions("1", [song], ["clap"]))[0].counts, { clap: 0 });

  await Promise.all([first.stop(), second.stop()]);
  await first.stop();
  await assert.rejects(first.like("1", song));
});

test("a failed start names its cause", async () => {
  await assert.rejects(startService({ env: { PATH: "/nowhere" } }), /spawn likectl ENOENT; install likectl/);
  await assert.rejects(startService({ binary: "./likectl.yaml" }), /likectl.yaml EACCES/);
  await assert.rejects(startService({ binary: "echo" }), /echo printed no address/);
  await assert.rejects(startService({ tier: 9 }), /exit code 2\n.*tier: want 1 to 5/);
  await assert.rejects(startService({ config: "missing.yaml" }), /missing.yaml does not exist/);
});

test("an error names a faked clock", async (t) => {
  const likes = await startService();
  for (const year of ["2020", "2200"]) {
    t.mock.method(Date, "now", () => Date.parse(year));
    await assert.rejects(likes.like("ann", { type: "post", id: "a" }), new RegExp(`clock.*${year}-01-01`));
    t.mock.restoreAll();
  }
  await likes.stop();
});
