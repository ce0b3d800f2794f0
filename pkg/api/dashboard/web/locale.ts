// Under LANG=C, WebKit reports a language that Intl refuses. uPlot passes it on while it loads.
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, "language", { value: "en" });
}
