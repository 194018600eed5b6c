using System.CommandLine;
using Membership.Settings.Agents;
using Membership.Text;

namespace Membership.Cli.Resources;

/// <summary><c>mbr resource agents</c>: lists and explains the OCF agents on this host. Works without a daemon.</summary>
internal static class ResourceAgentsCommand
{
    private static readonly AgentMetadataQuery Query = new(OcfTimes.MetadataTimeout);

    /// <summary>Builds <c>resource agents</c>.</summary>
    public static Command Create(CliHost host)
    {
        var name = new Argument<string?>("NAME")
        {
            Description = "The agent to explain, such as heartbeat:nginx or nginx (default: list all).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command("agents", "List the OCF agents on this host, or show the parameters and timeouts of one.") { name, json };
        command.SetAction(async (parse, _) =>
        {
            var root = OcfAgentName.ChooseRoot(host.GetEnvironmentVariable("OCF_ROOT"));
            var installed = ListInstalled(root);
            if (parse.GetValue(name) is { } text) await ExplainAsync(host, FindAgent(installed, text, root), root, parse.GetValue(json));
            else await ListAsync(host, installed, root, parse.GetValue(json));
            return ExitCode.Ok;
        });
        return command;
    }

    private static IReadOnlyList<OcfAgentName> ListInstalled(string root)
    {
        try
        {
            return OcfAgentName.ListInstalled(root);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.AgentUnusable, ("agent", root), ("detail", $"cannot be listed: {error.Message}"));
        }
    }

    private static async Task ListAsync(CliHost host, IReadOnlyList<OcfAgentName> installed, string root, bool isJson)
    {
        var agents = installed.Zip(await Query.QueryOcfAgentsAsync(installed, root)).ToList();
        if (isJson)
            host.Out.WriteLine(JsonText.Format(
                new AgentListJson(agents.Select(each => AgentSummaryJson.From(each.First, root, each.Second)))));
        else if (agents.Count == 0)
            host.Out.WriteLine(
                $"No OCF agents are installed in {Printable.Escape(root, 200)}. "
                + "Run: apt install resource-agents (on Ubuntu: resource-agents-extra)");
        else ResourceAgentFormatter.DrawList(agents, host.Terminal).WriteTo(host.Out);
    }

    private static async Task ExplainAsync(CliHost host, OcfAgentName agent, string root, bool isJson)
    {
        var answer = (await Query.QueryOcfAgentsAsync([agent], root))[0];
        if (answer.Metadata is not { } metadata)
            throw new CliException(ErrorCatalogue.AgentUnusable, ("agent", agent.GetPath(root)), ("detail", answer.Problem));
        if (!isJson) ResourceAgentFormatter.WriteText(host.Out, agent, metadata);
        else host.Out.WriteLine(JsonText.Format(AgentJson.From(AgentSummaryJson.From(agent, root, answer), metadata)));
    }

    private static OcfAgentName FindAgent(IReadOnlyList<OcfAgentName> installed, string text, string root)
    {
        var isQualified = OcfAgentName.TryParse(text, out var qualified);
        var matches = installed.Where(agent => isQualified ? agent == qualified : agent.Type == text).ToList();
        if (matches is [var only]) return only;
        var nearest = SpellingSuggester.FindClosest(qualified?.Type ?? text, installed.Select(static agent => agent.Type));
        var candidates = matches.Count > 0 ? matches : [.. installed.Where(agent => agent.Type == (nearest ?? qualified?.Type))];
        throw new CliException(
            ErrorCatalogue.NoSuchAgent, ("agent", text), ("root", root),
            ("hint", candidates.Count == 0 ? "" : $"; did you mean {string.Join(" or ", candidates)}?"));
    }
}
