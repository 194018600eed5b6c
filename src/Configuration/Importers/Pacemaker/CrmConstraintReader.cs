namespace Membership.Import.Pacemaker;

/// <summary>Reads the constraint statements of <c>crm configure show</c>.</summary>
internal static class CrmConstraintReader
{
    private const string Unreadable = "is not valid crm syntax";

    /// <summary>Reads a <c>location</c>, <c>colocation</c>, <c>order</c> or <c>rsc_ticket</c> statement.</summary>
    /// <param name="words">The words after the id.</param>
    public static PacemakerConstraint Read(ImportSourceLine origin, string keyword, string id, List<string> words)
    {
        var kind = keyword switch
        {
            "location" => PacemakerConstraintKind.Location,
            "order" => PacemakerConstraintKind.Order,
            "rsc_ticket" => PacemakerConstraintKind.Ticket,
            _ => PacemakerConstraintKind.Colocation,
        };
        var constraint = new PacemakerConstraint(origin, kind, CrmResourceReader.ToId(id), []);
        if (kind == PacemakerConstraintKind.Location)
            return ReadLocation(constraint, words);
        words = [.. words.TakeWhile(static word => !word.StartsWith('#'))];
        if (words is [[.. var score, ':'], .. var rest])
        {
            var isKind = score.ToLowerInvariant() is "mandatory" or "optional" or "serialize" && kind == PacemakerConstraintKind.Order;
            constraint.Attributes[isKind ? "kind" : "score"] = CrmResourceReader.ToId(score);
            words = rest;
        }
        return constraint with { Sets = ReadSets(constraint, words) };
    }

    private static PacemakerConstraint ReadLocation(PacemakerConstraint constraint, List<string> words)
    {
        var end = words.FindIndex(static word => word is "rule" or [.., ':']);
        var (subject, rest) = end < 0 ? (words, []) : (words[..end], words[end..]);
        if (subject is [['/', .. var pattern, '/'], .. var options])
            (constraint.Attributes["rsc-pattern"], subject) = (pattern, options);
        var sets = ReadSets(constraint, subject);
        if (constraint.Attributes.TryGetValue("role", out var role))
            sets = sets.ConvertAll(set => set with { Qualifier = role });
        constraint = constraint with { Sets = sets };
        if (rest is [[.. var score, ':'], var node, ..])
        {
            (constraint.Attributes["score"], constraint.Attributes["node"]) = (score, CrmResourceReader.ToId(node));
            return constraint;
        }
        List<List<string>> statements = [];
        foreach (var word in rest is ["rule", ..] ? rest : [])
            if (word == "rule")
                statements.Add([]);
            else
                statements[^1].Add(word);
        var rules = statements.ConvertAll(ReadRule);
        return constraint with
        {
            Rules = [.. rules.OfType<PacemakerRule>()],
            Defect = rules is [] || rules.Contains(null) ? Unreadable : null,
        };
    }

    // Parentheses make a set that is not sequential, and square brackets one that also needs only one member. Outside brackets, a
    // change of the role or action begins a new set.
    private static List<PacemakerResourceSet> ReadSets(PacemakerConstraint constraint, List<string> words)
    {
        List<PacemakerResourceSet> sets = [];
        var (members, isOpen, isInBrackets) = (new List<string>(), false, false);
        foreach (var word in words.SelectMany(SplitBrackets).Where(static word => word is not ("{" or "}")))
        {
            if (word is "(" or "[")
            {
                sets.Add(new PacemakerResourceSet(members = []) { IsSequential = false, RequiresAll = word == "(" });
                (isOpen, isInBrackets) = (true, true);
            }
            else if (word is ")" or "]")
                (isOpen, isInBrackets) = (false, false);
            else if (isOpen && word.Split('=', 2) is ["sequential" or "require-all", var flag])
                sets[^1] = word[0] == 's'
                    ? sets[^1] with { IsSequential = PacemakerValues.IsTrue(flag) }
                    : sets[^1] with { RequiresAll = PacemakerValues.IsTrue(flag) };
            else if (word.Split('=', 2) is [var name, var value])
                constraint.Attributes[name] = value;
            else
            {
                var (id, qualifier) = word.Split(':', 2) is [var before, var after] ? (before, after) : (word, "");
                if (!isOpen || (!isInBrackets && sets[^1].Qualifier != qualifier))
                    sets.Add(new PacemakerResourceSet(members = []));
                sets[^1] = qualifier.Length > 0 ? sets[^1] with { Qualifier = qualifier } : sets[^1];
                members.Add(id);
                isOpen = true;
            }
        }
        // Two bare names are not a set: "colocation a b" places a with b, but a set places each member with the previous one.
        if (sets is [{ IsSequential: true, Resources: [var first, var second] } pair]
            && !words.Exists(static word => word is ['(' or '[', ..]))
            return [pair with { Resources = [first] }, pair with { Resources = [second] }];
        // As in the XML, the second action defaults to the first.
        if (constraint.Kind == PacemakerConstraintKind.Order && sets is [{ Resources: [_] }, { Resources: [_], Qualifier: "" }])
            sets[1] = sets[1] with { Qualifier = sets[0].Qualifier };
        return sets;
    }

    private static IEnumerable<string> SplitBrackets(string word)
    {
        var inner = word.TrimStart('(', '[', '{');
        var name = inner.TrimEnd(')', ']', '}');
        return word[..^inner.Length].Select(char.ToString).Append(name).Concat(inner[name.Length..].Select(char.ToString))
            .Where(static part => part.Length > 0);
    }

    // Returns null if the words are not a rule. crm omits the score INFINITY.
    private static PacemakerRule? ReadRule(List<string> words)
    {
        var role = words.Find(static word => word.StartsWith("$role=", StringComparison.Ordinal))?["$role=".Length..] ?? "";
        var isReference = words.Exists(static word => word.StartsWith("$id-ref=", StringComparison.Ordinal));
        words = [.. words.SkipWhile(static word => word.StartsWith('$'))];
        var score = "INFINITY";
        if (words is [[.. var written, ':'], .. var rest])
            (score, words) = (CrmResourceReader.ToId(written), rest);
        List<PacemakerExpression> expressions = [];
        var rule = new PacemakerRule(score, words.Contains("or"), expressions) { Role = role };
        if (isReference || words.Contains("date") || words.Exists(static word => word is [.., '}']))
            return rule with { HasOtherConditions = true };
        for (var start = 0; start <= words.Count;)
        {
            var end = words.FindIndex(start, static word => word is "and" or "or") is >= 0 and var found ? found : words.Count;
            if (words[start..end] is [var test and ("defined" or "not_defined"), var name])
                expressions.Add(new PacemakerExpression(CrmResourceReader.ToId(name), test));
            else if (words[start..end] is [var attribute, var operation, var value] && operation.Split(':') is var parts)
                expressions.Add(new PacemakerExpression(
                    CrmResourceReader.ToId(attribute), parts[^1], value, parts.Length > 1 ? parts[0] : ""));
            else
                return null;
            start = end + 1;
        }
        return words.Contains("or") && words.Contains("and") ? null : rule;
    }
}
