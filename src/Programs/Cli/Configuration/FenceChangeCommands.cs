using System.CommandLine;
using Membership.Changes;
using Membership.Changes.Editing;
using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr fence add</c>, <c>fence remove</c> and <c>witness remove</c>, which edit the managed configuration.</summary>
internal static class FenceChangeCommands
{
    /// <summary>Builds <c>fence add</c>.</summary>
    public static Command CreateAddCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "The node that the device powers off." };
        var agent = new Argument<string>("AGENT") { Description = "The fence agent, such as fence_ipmilan, or the word watchdog." };
        var settings = new Argument<string[]>("SETTING")
        {
            Description = "KEY=VALUE, such as ip=10.0.9.1, secret_file=ipmi.secret or, for a watchdog, device=/dev/watchdog.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var sameLevel = new Option<bool>("--same-level")
        {
            Description = "Use the device together with the node's last one. By default only outlets share a level, and any other device "
                + "is a fallback.",
        };
        var command =
            new Command("add", "Add a fence device or a watchdog to a node of a managed cluster.") { node, agent, settings, sameLevel };
        return WithEdit(
            command, host,
            async (editor, parse) =>
            {
                var (program, values) = (parse.GetRequiredValue(agent), parse.GetValue(settings) ?? []);
                var query = FenceEdits.IsPowerAgent(program, values)
                    ? await FenceAgentMetadataQuery.QueryAsync(program, FenceAgentMetadataQuery.Timeout)
                    : null;
                return editor.WithFenceDevice(parse.GetRequiredValue(node), program, values, parse.GetValue(sameLevel), query?.Metadata);
            },
            parse =>
                [$"on a node other than {parse.GetRequiredValue(node)}, test the device: mbr fence test {parse.GetRequiredValue(node)}"]);
    }

    /// <summary>Builds <c>fence remove</c>.</summary>
    public static Command CreateRemoveCommand(CliHost host)
    {
        var node = new Argument<string>("NODE") { Description = "The node whose devices are removed." };
        var agent = new Argument<string?>("AGENT")
        {
            Description = "Remove only the devices of this agent, or the watchdog (default: all fence devices).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command("remove", "Remove fence devices or the watchdog from a node of a managed cluster.") { node, agent };
        return WithEdit(
            command, host,
            (editor, parse) => Task.FromResult(editor.WithoutFenceDevices(parse.GetRequiredValue(node), parse.GetValue(agent))),
            static _ => []);
    }

    /// <summary>Builds <c>witness remove</c>.</summary>
    public static Command CreateRemoveWitnessCommand(CliHost host) => WithEdit(
        new Command("remove", "Remove the witness from a managed cluster."), host,
        static (editor, _) => Task.FromResult(editor.WithoutWitness()),
        static _ => ["on the witness, run: mbr cluster leave --force"]);

    private static Command WithEdit(
        Command command, CliHost host, Func<YamlEditor, ParseResult, Task<YamlEditor>> edit, Func<ParseResult, string[]> listNextSteps) =>
        ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var start = await client.ReadBaseAsync(parse.Tokens.Select(static token => token.Value), cancellationToken);
            var change = new ConfigurationChange((await edit(start.Edit(), parse)).Text, start);
            await new ApplyWorkflow(client, options, change) { NextSteps = listNextSteps(parse) }.RunAsync(cancellationToken);
        });
}
