import { expect } from "@playwright/test";
import { anyOrigin, manualsPage, post } from "./recipe";
import { test } from "./server";
import { withBrowser } from "./webdriver";

test.skip(!process.env.LIKECTL_TEST_LONG, "runs in the nightly shard browsers");

const button = `document.querySelector("like-button")?.shadowRoot?.querySelector("button")`;
const message = `document.querySelector("like-button").shadowRoot.querySelector("[part=status]")`;

/** Names the part that a tap on the middle of an element reaches. */
const tapped = (element: string) => `((box, root) =>
  root.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)?.closest("button, [part=status]")?.localName
)(${element}.getBoundingClientRect(), ${element}.getRootNode())`;

for (const engine of ["Firefox", "WebKit"] as const) {
  test(`the button and the dashboard work in ${engine}`, async ({ serve }) => {
    const server = await serve([], anyOrigin);
    const { origin, likes, counts } = await manualsPage(server);
    await withBrowser(engine, async (browser) => {
      const state = () => browser.evaluate(`[${button}?.ariaLabel, ${button}?.ariaPressed]`);
      const text = () => browser.evaluate("location.pathname + document.body.innerText");
      const restart = await server.kill();
      await browser.open(origin);
      await expect.poll(text).toContain("The site");
      await restart();
      await expect.poll(state).toEqual(["Like 0", "false"]);

      await browser.click("like-button");
      await expect.poll(counts).toMatchObject({ likes: 1, views: 1 });
      await likes.like("2", post);
      await expect.poll(state).toEqual(["Like 2", "true"]);

      const resume = server.freeze();
      await browser.open(`${origin}/again`);
      await expect.poll(text).toMatch(/again.*The site/s);
      await resume();
      await expect.poll(state).toEqual(["Like 2", "true"]);
      await browser.click("like-button");
      await expect.poll(counts).toMatchObject({ likes: 1, views: 2 });

      const restartAgain = await server.kill();
      await browser.click("like-button");
      await expect.poll(() => browser.evaluate(`${message}.textContent`)).toBe("Not saved. Try again.");
      expect(await browser.evaluate(`[${tapped(message)}, ${tapped(button)}]`)).toEqual(["span", "button"]);
      await restartAgain();
      await browser.evaluate(`${message}.click()`);
      await expect.poll(state).toEqual(["Like 2", "true"]);

      await browser.open(`${server.admin}/dashboard`);
      await expect.poll(() => browser.evaluate(`document.querySelectorAll("canvas").length`)).toBeGreaterThan(0);
    });
  });
}
