using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Alerts;

/// <summary><c>mbr alert test</c>: has the daemon send a test event in the way that it sends real ones.</summary>
internal static class AlertTestCommand
{
    /// <summary>Longer than the daemon waits for any receiver.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(45);

    public static Command Create(CliHost host)
    {
        var name = new Argument<string?>("NAME")
        {
            Description = "A receiver in the alerts section. Default: all.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        return new Command("test", "Send a test alert from the daemon's node, and report whether each receiver accepted it.") { name }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(
                    context.Socket, cancellationToken, options => options.CallTimeout = Timeout + CommandContext.TimeoutMargin);
                var response = await (context with { Timeout = Timeout }).WithinTimeoutAsync(
                    "sending the test alert", token => daemon.Alerts.TestAsync(parse.GetValue(name) ?? "", token), cancellationToken);
                context.WriteResult(() => AlertTestJson.From(response), () => Draw(context.Host.Terminal, response));
                return response.Results.All(static each => each.Error.Length == 0) ? ExitCode.Ok : ExitCode.Failed;
            });
    }

    private static Screen Draw(Terminal terminal, TestAlertsResponse response)
    {
        var screen = new Screen(terminal);
        foreach (var result in response.Results)
            screen.AddLine(new StyledSpan($"{Describe(result, response.Node)} {result.Hint}".TrimEnd()));
        return screen;
    }

    private static string Describe(AlertTestResult result, string node) => result.Error.Length == 0
        ? $"{result.Name} accepted the test from {node}. Real alerts come from {result.FirstSender} at present."
        : $"{result.Name} did not accept the test from {node}: {result.Error}.";
}
