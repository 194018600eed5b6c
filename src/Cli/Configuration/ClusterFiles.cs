using System.Text.Json;
using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Formats the comparison of each node's configuration file with the active configuration, as text or JSON. Does no I/O.</summary>
/// <param name="socket">The daemon's endpoint, used in error messages.</param>
internal sealed class ClusterFiles(string socket)
{
    /// <summary>Renders one block per group of nodes with identical files, then other file problems and the cluster's configuration state.</summary>
    public Screen Draw(GetConfigurationResponse cluster, IReadOnlyList<Problem> problems, Terminal terminal)
    {
        var screen = new Screen(terminal);
        foreach (var same in cluster.Files.GroupBy(static file => new NodeFile(file) { Node = 0, Name = "" }))
            AddBlock(screen, string.Join(' ', same.Select(static file => file.Name.Length > 0 ? file.Name : $"node {file.Node}")), same.Key);
        AddProblems(screen, problems);
        if (problems.Count == 0 || !cluster.Settled)
            screen.Line(new Span($"{cluster.State.TrimEnd('.')}.", cluster.Settled ? Tone.Good : Tone.Warning));
        return screen;
    }

    /// <summary>Adds one line per problem, including the recommended next step.</summary>
    public static void AddProblems(Screen screen, IEnumerable<Problem> problems)
    {
        foreach (var problem in problems)
        {
            var typed = ProblemText.Typed(problem);
            screen.Line(new Span($"{problem.Text} {problem.Next}{(typed.Length > 0 ? $" ({typed})" : "")}", Tone.Warning));
        }
    }

    /// <summary>Adds one line per setting that differs, noting whether the change needs a restart.</summary>
    /// <param name="screen">The screen to add the lines to.</param>
    /// <param name="differences">The active value and the file's value of each setting that differs.</param>
    public static void AddDifferences(Screen screen, IEnumerable<ConfigurationDifference> differences)
    {
        foreach (var difference in differences)
            screen.Line(
                new Span($"  {difference.What}: {difference.Running} -> {difference.File}"),
                new Span(RestartAdvice.Of(difference) is { } restart ? $"  ({restart})" : "", Tone.Warning));
    }

    /// <summary>Writes the cluster's configuration state and the state of each node's file as JSON properties.</summary>
    public void WriteFields(Utf8JsonWriter json, GetConfigurationResponse cluster)
    {
        json.WriteString("digest", cluster.Digest);
        json.WriteBoolean("settled", cluster.Settled);
        json.WriteString("state", cluster.State);
        json.WriteObjects("files", cluster.Files, file =>
        {
            json.WriteNumber("id", file.Node);
            json.WriteString("name", file.Name);
            json.WriteString("state", Words.Of(file.State, socket));
            json.WriteString("digest", file.Digest);
            WriteDifferences(json, file.Differences);
            json.WriteString("problem", file.Problem);
        });
    }

    /// <summary>Writes the JSON array <c>differences</c>.</summary>
    public static void WriteDifferences(Utf8JsonWriter json, IEnumerable<ConfigurationDifference> differences) =>
        json.WriteObjects("differences", differences, difference =>
        {
            json.WriteString("what", difference.What);
            json.WriteString("running", difference.Running);
            json.WriteString("file", difference.File);
            json.WriteBoolean("needs_restart", difference.NeedsRestart);
        });

    private void AddBlock(Screen screen, string names, NodeFile file)
    {
        var (says, tone) = Words.Of(file.State, socket) switch
        {
            "in-force" => ("matches the active configuration", Tone.Good),
            "differs" => ("differs from the active configuration (active -> file)", Tone.Warning),
            "absent" => ("unknown, the node is not in the current view", Tone.Warning),
            "old" => ("unknown, the node runs an older version of membershipd", Tone.Warning),
            _ => ($"unreadable, {file.Problem}", Tone.Bad),
        };
        screen.Line(new Span($"{names}: "), new Span(says, tone));
        AddDifferences(screen, file.Differences);
    }
}
