// For Jest, and for Vitest with --globals.
import { configure } from "likectl";
import { startService } from "likectl/testing";

async function until(condition) {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 20));
}

test("the elements show their counts, and a click is stored", async () => {
  const likes = await startService();
  const post = { type: "post", id: "hello" };
  await likes.like("ann", post);
  if (globalThis.document) {
    configure({ url: likes.url, token: await likes.signToken("bob") });
    const item = `item-type="post" item-id="hello"`;
    document.body.innerHTML = `<like-button ${item}></like-button><like-views ${item}></like-views>`;
    const [button, views] = [...document.body.children].map((element) => element.shadowRoot);
    const count = (root) => root.querySelector("[part=count]").textContent;
    await until(() => count(button) === "1" && count(views) === "0");
    button.querySelector("button").click();
    expect(button.querySelector("button").getAttribute("aria-pressed")).toBe("true");
    await until(async () => (await likes.reactions("bob", [post]))[0].counts.likes === 2);
    document.body.innerHTML = "";
  }
  await likes.stop();
}, 60_000);
