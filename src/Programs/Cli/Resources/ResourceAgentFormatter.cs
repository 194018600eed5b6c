using Membership.Settings.Agents;
using Membership.Text;

namespace Membership.Cli.Resources;

/// <summary>Formats the metadata of OCF agents as text. The agents' own text is escaped for the terminal.</summary>
internal static class ResourceAgentFormatter
{
    private const int LineLengthMax = 2000;

    public static Screen DrawList(IEnumerable<(OcfAgentName Agent, AgentQueryResult Answer)> agents, Terminal terminal)
    {
        var table = new Table("AGENT", "DESCRIPTION");
        foreach (var (agent, answer) in agents)
            table.AddRow(new StyledSpan(agent.ToString()), new StyledSpan(ToLine(answer.Metadata?.Summary ?? $"(it {answer.Problem})")));
        return table.ToScreen(terminal with { Width = Terminal.UnlimitedWidth });   // Never drop the description.
    }

    public static void WriteText(TextWriter output, OcfAgentName agent, AgentMetadata metadata)
    {
        output.WriteLine($"{agent}: {ToLine(metadata.Summary)}");
        WriteParagraph(output, metadata.Description, "  ");
        output.WriteLine(metadata.Parameters.Count == 0 ? "\nparameters: none" : "\nparameters:");
        foreach (var parameter in metadata.Parameters)
        {
            output.WriteLine($"  {ToLine($"{parameter.Name} ({string.Join(", ", ListTraits(parameter))})")}");
            WriteParagraph(output, parameter.Description.Length > 0 ? parameter.Description : parameter.Summary, "      ");
        }

        var times = OcfTimes.FromMetadata(metadata);
        output.WriteLine(
            $"\ndefaults: check {Units.Format(times.CheckInterval)}, check_timeout {Units.Format(times.CheckTimeout)}, "
            + $"start_timeout {Units.Format(times.StartTimeout)}, stop_timeout {Units.Format(times.StopTimeout)}");
        output.WriteLine($"actions: {ToLine(string.Join(", ", metadata.Actions.Select(static action => action.Name).Distinct()))}");
        if (metadata.HasAction("promote")) output.WriteLine("This agent has roles, which are not supported: it is never promoted.");
    }

    private static IEnumerable<string> ListTraits(AgentParameter parameter)
    {
        yield return parameter.Options.Count > 0 ? string.Join(" | ", parameter.Options) : parameter.Type;
        if (OcfParameters.MustBeSet(parameter)) yield return "required";
        if (parameter.Default.Length > 0) yield return $"default {parameter.Default}";
        if (parameter.IsDeprecated) yield return "deprecated";
        if (OcfParameters.IsSecret(parameter.Name)) yield return "use secret_files";
    }

    private static void WriteParagraph(TextWriter output, string text, string indent)
    {
        foreach (var line in text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
            output.WriteLine(indent + ToLine(line));
    }

    private static string ToLine(string text) =>
        Printable.Escape(string.Join(' ', text.Split([' ', '\t', '\n'], StringSplitOptions.RemoveEmptyEntries)), LineLengthMax);
}
