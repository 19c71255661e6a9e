/** Kubernetes' label selectors, by which Gateways choose namespaces, and NetworkPolicy objects pods. */
import {
  choice,
  type Infer,
  labels,
  list,
  object,
  type Rule,
  text,
} from "../../core/schema/schema.ts";

export type Labels = Readonly<Record<string, string>>;

export type LabelSelector = Infer<typeof LABEL_SELECTOR>;

const valuesFitOperator: Rule = ({ operator, values }, blame) => {
  const hasValues = Array.isArray(values) && values.length > 0;
  const needsValues = operator === "In" || operator === "NotIn";
  if (needsValues && !hasValues) blame(`needs values, which the operator ${operator} compares`);
  if (hasValues && !needsValues) {
    blame(`do not belong to the operator ${operator}; use In or NotIn`, "values");
  }
};

const EXPRESSION = object(
  {
    key: text("the name of a label", /^\S+$/, 317),
    operator: choice("In", "NotIn", "Exists", "DoesNotExist"),
    values: list(text("the value of a label", /^/, 253), { max: 1_024 }),
  },
  ["key", "operator"],
  valuesFitOperator,
);

export const LABEL_SELECTOR = object({
  matchLabels: labels,
  matchExpressions: list(EXPRESSION, { max: 1_024 }),
});

export function selects(
  { matchLabels = {}, matchExpressions = [] }: LabelSelector,
  labels: Labels,
): boolean {
  return (
    Object.entries(matchLabels).every(([key, value]) => labels[key] === value) &&
    matchExpressions.every(({ key, operator, values = [] }) => {
      const value = Object.hasOwn(labels, key) ? labels[key] : undefined;
      switch (operator) {
        case "In":
          return value !== undefined && values.includes(value);
        case "NotIn":
          return value === undefined || !values.includes(value);
        case "Exists":
          return value !== undefined;
        case "DoesNotExist":
          return value === undefined;
        default:
          return false;
      }
    })
  );
}
