/** Makes a number equal to its text wherever Liquid compares values, because tags are strings. */

import { CaseTag, defaultOperators, filters, type Liquid } from "liquidjs";

/** The filters whose third argument is compared with a property of each item. */
const COMPARING_FILTERS = ["where", "reject", "find", "find_index", "has"];

export function equateNumbersWithText(liquid: Liquid): void {
  const operators = {
    ...defaultOperators,
    "==": (a: unknown, b: unknown) =>
      defaultOperators["=="](asText(a), asText(b)),
    "!=": (a: unknown, b: unknown) =>
      defaultOperators["!="](asText(a), asText(b)),
    "contains": (a: unknown, b: unknown) =>
      defaultOperators.contains(
        Array.isArray(a) ? a.map(asText) : a,
        asText(b),
      ),
  };
  liquid.options.operators = operators;
  // Filters and `case` ignore the operators, but ask a value that has all five of these methods.
  const comparable = (value: unknown) => {
    const equals = (other: unknown) => operators["=="](value, other);
    return { equals, gt: equals, geq: equals, lt: equals, leq: equals };
  };
  for (const name of COMPARING_FILTERS) {
    liquid.registerFilter(
      name,
      function (this: unknown, list: unknown, key: unknown, wanted: unknown) {
        const value = wanted === undefined ? wanted : comparable(wanted);
        return filters[name].call(this, list, key, value);
      },
    );
  }
  liquid.registerTag(
    "case",
    class extends CaseTag {
      declare value: { value(...args: unknown[]): unknown };

      constructor(...args: unknown[]) {
        super(...args);
        const evaluate = this.value.value.bind(this.value);
        this.value.value = function* (...args: unknown[]): Generator<unknown> {
          return comparable(yield evaluate(...args));
        };
      }
    },
  );
}

function asText(value: unknown): unknown {
  return typeof value === "number" ? `${value}` : value;
}
