namespace Membership.Import.Pacemaker;

/// <summary>Reads the resource and defaults statements of <c>crm configure show</c>.</summary>
internal static class CrmResourceReader
{
    /// <summary>The keywords that begin a list of settings.</summary>
    public static readonly string[] Sections =
        ["params", "meta", "op", "op_params", "op_meta", "operations", "utilization", "attributes"];

    /// <summary>Reads a primitive or a template.</summary>
    /// <param name="agent">The agent as written, such as <c>IPaddr2</c> or <c>systemd:nginx</c>.</param>
    /// <param name="words">The words after the agent.</param>
    public static PacemakerResource ReadPrimitive(PacemakerResource resource, string agent, List<string> words)
    {
        resource = resource with
        {
            // Old scripts write an empty provider, as in lsb::nginx, and status output has ocf::heartbeat:IPaddr2.
            Agent = ToId(agent).Replace("::", ":", StringComparison.Ordinal).Split(':', 2) switch
            {
                ["ocf", var rest] when rest.Split(':', 2) is [var provider, var type] => new PacemakerAgent("ocf", provider, type),
                ["ocf", var type] => new PacemakerAgent("ocf", "heartbeat", type),
                [var kind, var type] => new PacemakerAgent(kind, "", type),
                var type => new PacemakerAgent("ocf", "heartbeat", type[0]),
            },
        };
        ReadSettings(resource, words);
        return resource;
    }

    /// <summary>Reads a group, clone, promotable clone or tag.</summary>
    /// <param name="words">The words after the id.</param>
    public static PacemakerResource ReadParent(ImportSourceLine origin, string keyword, string id, List<string> words)
    {
        var kind = keyword switch
        {
            "group" => PacemakerResourceKind.Group,
            "tag" => PacemakerResourceKind.Tag,
            _ => PacemakerResourceKind.Clone,
        };
        List<string> members =
            [.. words.TakeWhile(static word => !Sections.Contains(word) && !word.StartsWith('#') && ToId(word) == word)];
        var resource = new PacemakerResource(origin, kind, ToId(id).TrimEnd(':')) { Members = members };
        if (keyword is "ms" or "master")
            resource.Meta["promotable"] = "true";
        ReadSettings(resource, words[members.Count..]);
        return resource;
    }

    /// <summary>Cuts a word off at the equals sign, because a misplaced setting may hold a password and ids are quoted in notes.</summary>
    public static string ToId(string word) => word.Split('=')[0];

    private static void ReadSettings(PacemakerResource resource, List<string> words)
    {
        var (pairs, section) = (resource.Parameters, "");
        for (var index = 0; index < words.Count && !words[index].StartsWith('#'); index++)
        {
            var word = words[index];
            if (word == "op" && index + 1 < words.Count)
            {
                (pairs, section) = ([], word);
                resource.Operations.Add(new PacemakerOperation(ToId(words[++index]), pairs));
            }
            else if (section == "op" && word is "op_params" or "op_meta")
                continue;
            else if (word is "params" or "meta" or "utilization" or "operations")
                (pairs, section) =
                    (word switch { "meta" => resource.Meta, "utilization" => resource.Utilization, _ => resource.Parameters }, word);
            else if (word.StartsWith("$id=", StringComparison.Ordinal)
                || (section is "" or "op" && word.StartsWith("description=", StringComparison.Ordinal)))
                continue;
            else if (word.Split('=', 2) is [[not ('$' or '@'), ..] name, var value])
                pairs.TryAdd(section == "meta" ? PacemakerValues.NormalizeName(name) : name, value);
            else
            {
                // Do not quote the word, because it may be the second half of a password.
                resource.Defects.Add(word == "rule"
                    ? "a rule makes its settings depend on the node or the time"
                    : "its settings contain a score, a reference or a word that is not NAME=VALUE; import the XML from cibadmin --query");
                return;
            }
        }
    }
}
