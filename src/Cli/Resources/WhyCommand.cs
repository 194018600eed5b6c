using System.CommandLine;
using Membership.Cli.History;
using Membership.Cli.Problems;

namespace Membership.Cli.Resources;

/// <summary><c>mbr why</c>: the decision about a resource, node by node, and what would have to change for another one.</summary>
internal static class WhyCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = new Argument<string>("RESOURCE") { Description = "Its name, as in the configuration." };
        var at = new Option<string?>("--at") { Description = $"Where it was then, and what had led to it: {Moment.Forms}.", HelpName = "TIME" };
        var also = HistoryCommand.Also();
        return new Command("why", "Tell why a resource is where it is: for each node why it is chosen or not, and what would change that.") { name, at, also }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            if (Moment.Read(host, "--at", parse.GetValue(at)) is > 0 and var then)
                return await new PastService(context, new HistoryReader(context, parse.GetRequiredValue(also))).TellAsync(parse.GetRequiredValue(name), then, cancellationToken) ? ExitCode.Ok : ExitCode.NotFound;
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var resource = ResourceReader.Find(table, parse.GetRequiredValue(name)).Name;
            var why = await context.WithinTimeoutAsync("asking for the decision", token => daemon.Resources.ExplainAsync(resource, token), cancellationToken);
            var problems = ProblemList.Of(await context.ReadStatusAsync(daemon, cancellationToken)).AboutService(resource);
            var text = new ResourceText(table);
            context.Answer(
                json =>
                {
                    text.WriteFields(json, why.Resource);
                    json.WriteString("decision", why.Decision);
                    json.WriteObjects("nodes", why.Nodes, node =>
                    {
                        json.WriteNumber("id", node.Node);
                        json.WriteString("name", node.Name);
                        json.WriteBoolean("chosen", node.Chosen);
                        json.WriteBoolean("possible", node.Possible);
                        json.WriteString("reason", node.Reason);
                    });
                    json.WriteArray("changes", why.Changes, json.WriteStringValue);
                    json.WriteObjects("problems", problems.All, problem => ProblemText.WriteFields(json, problem));
                },
                () =>
                {
                    var screen = text.Draw(why, host.Terminal);
                    new ProblemText(host.Time.GetLocalNow()).AddTo(screen, problems.Without("resource-down"));   // the decision says why
                    return screen;
                });
            return ExitCode.Ok;
        });
    }
}
