import { el, fragment, replaceFragment } from "./page";

// The token lasts as long as the tab, and stays out of the browser's history.
export const adminToken = () => sessionStorage.getItem("token") ?? "";
export const setAdminToken = (token: string) => sessionStorage.setItem("token", token.trim());

/** Other text cannot be sent in a header, and would look like an outage. */
export const tokenIsWellFormed = () => /^[\w.-]+$/.test(adminToken());

function takeLinkedToken(): void {
  const linked = fragment();
  if (!linked.has("token")) return;
  setAdminToken(linked.get("token") ?? "");
  linked.delete("token");
  replaceFragment(linked);
}
takeLinkedToken();
addEventListener("hashchange", takeLinkedToken);

let dataFolder = "DIR";

export function setDataFolder(quoted: string): void {
  dataFolder = quoted;
}

/** The command that prints a token for this server. */
export const tokenCommand = () => el("code", `likectl token --scope admin --data ${dataFolder}`);
