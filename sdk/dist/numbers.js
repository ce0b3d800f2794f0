const byLanguage = new Map();
/** Returns the formats for an element's `lang`, or for the browser's language if that is missing or invalid. */
export function formatsFor(element) {
    const language = languageOf(element);
    const formats = byLanguage.get(language) ?? create(language);
    byLanguage.set(language, formats);
    return formats;
}
function languageOf(element) {
    const marked = element.closest("[lang]");
    if (marked)
        return marked.getAttribute("lang")?.replaceAll("_", "-"); // templates often write de_DE
    const root = element.getRootNode();
    return root instanceof ShadowRoot ? languageOf(root.host) : undefined;
}
function create(language) {
    try {
        const compact = new Intl.NumberFormat(language, { notation: "compact", roundingMode: "trunc" });
        return { compact, exact: new Intl.NumberFormat(language) };
    }
    catch (error) {
        if (language === undefined)
            throw error;
        return create(undefined);
    }
}
