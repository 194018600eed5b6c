using System.CommandLine;
using Membership.Cli.History;
using Membership.Cli.Problems;

namespace Membership.Cli.Resources;

/// <summary><c>mbr why</c>: explains a resource's placement node by node, and what would change it.</summary>
internal static class ExplainPlacementCommand
{
    /// <summary>Builds <c>mbr why</c>.</summary>
    public static Command Create(CliHost host)
    {
        var name = new Argument<string>("RESOURCE") { Description = "The resource name in the configuration." };
        var at = new Option<string?>("--at")
        {
            Description = $"Show where the resource ran at a past time and the events that led there: {TimeArgument.Examples}.",
            HelpName = "TIME",
        };
        var also = HistoryCommand.CreateExtraDaemonsOption();
        return new Command(
            "why", "Explain a resource's placement: why each node was or was not chosen, and what would change that.") { name, at, also }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                if (TimeArgument.Parse(host, "--at", parse.GetValue(at)) is > 0 and var pastTime)
                    return await new ResourceHistoryQuery(context, new HistoryReader(context, parse.GetRequiredValue(also)))
                        .PrintStateAtAsync(parse.GetRequiredValue(name), pastTime, cancellationToken)
                        ? ExitCode.Ok
                        : ExitCode.NotFound;
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
                var resource = ResourceTableReader.RequireResource(table, parse.GetRequiredValue(name));
                var explanation = await context.WithinTimeoutAsync(
                    "reading the placement decision", token => daemon.Resources.ExplainAsync(resource, token), cancellationToken);
                var problems = ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken))
                    .ForResource(resource, explanation.Resource.RootCause, explanation.Resource.LastStop?.Origin);
                var text = new ResourceFormatter(table);
                context.WriteResult(
                    () => PlacementJson.From(explanation, problems, text),
                    () =>
                    {
                        var screen = text.Draw(explanation, host.Terminal);
                        // The decision already explains that.
                        new ProblemFormatter(host.Time.GetLocalNow()).AddTo(screen, problems.WithoutKind("resource-down"));
                        return screen;
                    });
                return ExitCode.Ok;
            });
    }
}
