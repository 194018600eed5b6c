using System.Globalization;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Evaluates the rules of location constraints against the attributes of a node.</summary>
internal static class RuleEvaluator
{
    /// <summary>Returns the expressions of a rule and of its nested rules.</summary>
    public static IEnumerable<PacemakerExpression> ListExpressions(PacemakerRule rule) =>
        rule.Expressions.Concat(rule.Nested.SelectMany(ListExpressions));

    /// <summary>Returns whether the rule tests only node attributes, with known operations.</summary>
    public static bool CanEvaluate(PacemakerRule rule) =>
        !rule.HasOtherConditions && rule.Nested.All(CanEvaluate)
        && rule.Expressions.All(static each =>
            each.Operation is "defined" or "not_defined" or "eq" or "ne" or "lt" or "lte" or "gt" or "gte");

    /// <summary>Returns the score that the rule gives a node, or null if the rule does not apply to it.</summary>
    public static int? GetScore(PacemakerRule rule, IReadOnlyDictionary<string, string> attributes) =>
        !Matches(rule, attributes) ? null
        : PacemakerValues.ParseScore(rule.Score)
            ?? (attributes.TryGetValue(rule.Score, out var value) ? PacemakerValues.ParseScore(value) ?? 0 : -PacemakerValues.Infinity);

    private static bool Matches(PacemakerRule rule, IReadOnlyDictionary<string, string> attributes)
    {
        var results = rule.Expressions.Select(each => Matches(each, attributes.GetValueOrDefault(each.Attribute)))
            .Concat(rule.Nested.Select(each => Matches(each, attributes)));
        return rule.IsOr ? results.Contains(true) : !results.Contains(false);
    }

    private static bool Matches(PacemakerExpression expression, string? value) => expression.Operation switch
    {
        "defined" => value is not null,
        "not_defined" => value is null,
        "ne" => value is null || Compare(expression, value) != 0,
        _ when value is null => false,
        "eq" => Compare(expression, value) == 0,
        "lt" => Compare(expression, value) < 0,
        "lte" => Compare(expression, value) <= 0,
        "gt" => Compare(expression, value) > 0,
        _ => Compare(expression, value) >= 0,
    };

    // Without a type, eq and ne compare strings, and the other operations compare numbers where both values are numbers.
    private static int Compare(PacemakerExpression expression, string value)
    {
        static double? Parse(string text) =>
            double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out var number) ? number : null;

        if (expression.Type == "version")
        {
            var (own, other) = (value.Split('.'), expression.Value.Split('.'));
            return Enumerable.Range(0, Math.Max(own.Length, other.Length))
                .Select(index =>
                    (Parse(own.ElementAtOrDefault(index) ?? "") ?? 0).CompareTo(Parse(other.ElementAtOrDefault(index) ?? "") ?? 0))
                .FirstOrDefault(static order => order != 0);
        }
        var isNumeric = expression.Type is "integer" or "number" || (expression.Type == "" && expression.Operation is not ("eq" or "ne"));
        if (!isNumeric || Parse(value) is not { } left || Parse(expression.Value) is not { } right)
            return string.Compare(value, expression.Value, StringComparison.OrdinalIgnoreCase);
        return expression.Type == "integer" ? Math.Truncate(left).CompareTo(Math.Truncate(right)) : left.CompareTo(right);
    }
}
