import js from "@eslint/js";
import globals from "globals";

/** The folders of src, lowest first. Each imports only from those before it. */
const LAYERS = ["core", "ui", "trace", "messages", "queue", "topic", "pages", "shell"];

export default [
  { ignores: ["vendor"] },
  js.configs.recommended,
  {
    languageOptions: { globals: globals.browser },
    rules: { eqeqeq: "error", "no-var": "error", "prefer-const": "error" },
  },
  ...LAYERS.map((layer, index) => ({
    files: [`src/${layer}/**`],
    rules: {
      "no-restricted-imports": ["error", { patterns: LAYERS.slice(index + 1).map((above) => `../${above}/*`) }],
    },
  })),
];
