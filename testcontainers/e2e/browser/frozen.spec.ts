import { expect } from "@playwright/test";
import { anyOrigin, manualsPage, post } from "./recipe";
import { test } from "./server";

for (const outage of ["frozen", "stopped"]) {
  test(`a page and its backend work while likectl is ${outage}, and recover`, async ({ page, serve }) => {
    const server = await serve([], anyOrigin);
    const { origin, likes, counts } = await manualsPage(server);
    const resume = outage === "frozen" ? server.freeze() : await server.kill();

    await page.goto(origin, { waitUntil: "domcontentloaded" });
    await expect(page.getByRole("heading")).toBeVisible();
    const waiting = page.evaluate(`customElements.whenDefined("like-button").then(() => typeof likectl.configure)`);
    const detail = expect.stringMatching(outage === "frozen" ? /within 200 ms/ : /./);
    const withoutCounts = [
      { item: post, counts: {}, mine: [], hidden: false, error: { error: "unavailable", detail } },
    ];
    expect(await likes.reactions("1", [post], undefined, { within: 200 })).toEqual(withoutCounts);

    await resume();
    await page.getByRole("button", { name: "Like 0" }).click();
    await expect.poll(counts).toMatchObject({ likes: 1 });
    expect(await waiting).toBe("function");
    expect(await likes.reactions("1", [post], undefined, { within: 60_000 })).toMatchObject([{ mine: ["likes"] }]);
    await expect(likes.reactions("1", [post], ["typo"], { within: 60_000 })).rejects.toMatchObject({ status: 400 });
  });
}
