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
];
