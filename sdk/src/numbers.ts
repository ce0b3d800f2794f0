/** The ways to write a count in one language. */
export interface Formats {
  /** As in 1.2K. It never rounds up. */
  compact: Intl.NumberFormat;
  exact: Intl.NumberFormat;
}

const byLanguage = new Map<string | undefined, Formats>();

/** Returns the formats for an element's `lang`, or for the browser's language if that is missing or invalid. */
export function formatsFor(element: Element): Formats {
  const language = languageOf(element);
  const formats = byLanguage.get(language) ?? create(language);
  byLanguage.set(language, formats);
  return formats;
}

function languageOf(element: Element): string | undefined {
  const marked = element.closest("[lang]");
  if (marked) return marked.getAttribute("lang")?.replaceAll("_", "-"); // templates often write de_DE
  const root = element.getRootNode();
  return root instanceof ShadowRoot ? languageOf(root.host) : undefined;
}

function create(language: string | undefined): Formats {
  try {
    const compact = new Intl.NumberFormat(language, { notation: "compact", roundingMode: "trunc" });
    return { compact, exact: new Intl.NumberFormat(language) };
  } catch (error) {
    if (language === undefined) throw error;
    return create(undefined);
  }
}
