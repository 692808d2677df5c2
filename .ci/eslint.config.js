// ESLint rules for the JavaScript files that `.ci/lint` selects. Patterns are relative to the repository's root.

import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { rules: { eqeqeq: ["error", "smart"], "no-eval": "error", "no-var": "error", "prefer-const": "error" } },
  { files: ["src/**"], languageOptions: { globals: globals.browser } },
  { ignores: ["src/**"], languageOptions: { globals: globals.node } },
  // Browser tests inject scripts into the page.
  { files: ["tests/**"], languageOptions: { globals: globals.browser } },
];
