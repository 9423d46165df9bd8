import js from "@eslint/js";

const markup = "Users' text must stay text: build elements with h() from dom.js.";

export default [
  js.configs.recommended,
  {
    rules: {
      "eqeqeq": "error",
      "no-eval": "error",
      "no-restricted-properties": [
        "error",
        ...["innerHTML", "outerHTML", "insertAdjacentHTML"].map((property) => ({property, message: markup})),
      ],
      "no-undef": "off", // tsc knows the browser's globals, and checks this
      "no-var": "error",
      "prefer-const": "error",
    },
  },
  {
    // The Node.js client has plain statements, one to a line, and functions that fit a screen.
    files: ["client/javascript/**/*.mjs"],
    rules: {
      "max-lines-per-function": ["error", 40],
      "max-statements-per-line": "error",
      "no-multi-assign": "error",
      "no-return-assign": ["error", "always"],
      "no-sequences": ["error", {allowInParentheses: false}],
      "one-var": ["error", "never"],
    },
  },
];
