using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Formats the comparison of each node's configuration file with the active configuration, as text. Does no I/O.</summary>
/// <param name="socket">The daemon's endpoint, used in error messages.</param>
internal sealed class ConfigurationDiffFormatter(string socket)
{
    /// <summary>
    /// Renders one block per group of nodes with identical files, then other file problems and the cluster's configuration state.
    /// </summary>
    public Screen Render(GetConfigurationResponse cluster, IReadOnlyList<Problem> problems, Terminal terminal)
    {
        var screen = new Screen(terminal);
        foreach (var group in cluster.Files.GroupBy(static file => new NodeFile(file) { Node = 0, Name = "" }))
            AddNodeFileBlock(
                screen, string.Join(' ', group.Select(static file => file.Name.Length > 0 ? file.Name : $"node {file.Node}")), group.Key);
        AddProblems(screen, problems);
        if (problems.Count == 0 || !cluster.Settled)
            screen.AddLine(new StyledSpan($"{cluster.State.TrimEnd('.')}.", cluster.Settled ? TextStyle.Good : TextStyle.Warning));
        return screen;
    }

    /// <summary>Adds one line per problem, including the recommended next step.</summary>
    public static void AddProblems(Screen screen, IEnumerable<Problem> problems)
    {
        foreach (var problem in problems)
        {
            var commandText = ProblemFormatter.FormatCommand(problem);
            screen.AddLine(
                new StyledSpan($"{problem.Text} {problem.Next}{(commandText.Length > 0 ? $" ({commandText})" : "")}", TextStyle.Warning));
        }
    }

    /// <summary>Adds one line per setting that differs, noting whether the change needs a restart.</summary>
    /// <param name="screen">The screen to add the lines to.</param>
    /// <param name="differences">The active value and the file's value of each setting that differs.</param>
    public static void AddDifferences(Screen screen, IEnumerable<ConfigurationDifference> differences)
    {
        foreach (var difference in differences)
            screen.AddLine(
                new StyledSpan($"  {difference.What}: {difference.Running} -> {difference.File}"),
                new StyledSpan(RestartAdvice.Describe(difference) is { } restart ? $"  ({restart})" : "", TextStyle.Warning));
    }

    private void AddNodeFileBlock(Screen screen, string names, NodeFile file)
    {
        var (description, tone) = KebabCaseEnumNames.Format(file.State, socket) switch
        {
            "in-force" => ("matches the active configuration", TextStyle.Good),
            "differs" => ("differs from the active configuration (active -> file)", TextStyle.Warning),
            "absent" => ("unknown, the node is not in the current view", TextStyle.Warning),
            "old" => ("unknown, the node runs an older version of membershipd", TextStyle.Warning),
            _ => ($"unreadable, {file.Problem}", TextStyle.Bad),
        };
        screen.AddLine(new StyledSpan($"{names}: "), new StyledSpan(description, tone));
        AddDifferences(screen, file.Differences);
    }
}
