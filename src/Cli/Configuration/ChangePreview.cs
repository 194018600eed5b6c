using Google.Protobuf;
using Membership.Cli.Resources;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>The consequences of a configuration change, as the operator sees them before confirming.</summary>
internal sealed class ChangePreview(
    ApplyConfigurationResponse dryRun, IReadOnlyList<LineChange> lines, SimulateResponse simulation, ResourceFormatter names)
{
    /// <summary>The result of this node's checks.</summary>
    public ApplyConfigurationResponse DryRun => dryRun;

    /// <summary>The predicted state of the cluster. Empty if there is no prediction.</summary>
    public SimulateResponse Simulation => simulation;

    public IReadOnlyList<LineChange> Lines => lines;

    /// <summary>Compares the file with the previous one, and has the daemon predict the moves of resources.</summary>
    public static async Task<ChangePreview> CreateAsync(
        ManagedConfigurationClient client, ByteString file, ApplyConfigurationResponse dryRun, CancellationToken cancellationToken)
    {
        var table = await ResourceTableReader.ReadAsync(client.Context, client.Daemon, cancellationToken);
        Supposition[] scenario = [new() { File = new SupposedFile { Name = "the new file", Yaml = file } }];
        var simulation = new SimulateResponse();
        try
        {
            if (!dryRun.Unchanged)
                simulation = await client.Context.WithinTimeoutAsync(
                    "running the simulation", token => client.Daemon.WhatIf.SimulateAsync(scenario, token), cancellationToken);
        }
        catch (CliException error)
        {
            // The prediction is only advice, and its failure must not block a repair of the configuration.
            dryRun.Warnings.Add($"The moves of resources could not be predicted: {error.Message}.");
        }

        var (before, after) = (TextFileDecoder.Decode(dryRun.PreviousFile.ToByteArray()), TextFileDecoder.Decode(file.ToByteArray()));
        if (SecretRedactor.ReplacesSecret(before, after)) dryRun.Warnings.Add("A value that is hidden in the changed lines changes too.");
        var lines = RedactedDiff.Compare(before, after);
        return new ChangePreview(dryRun, lines, simulation, new ResourceFormatter(table));
    }

    /// <summary>Returns the preview as lines of text.</summary>
    public IEnumerable<string> Describe() =>
    [
        .. lines.Select(static line => line.ToString()).DefaultIfEmpty("no line of the file changes"),
        .. DescribeConsequences(),
    ];

    /// <summary>Returns the lines that follow the changed lines of the file.</summary>
    public IEnumerable<string> DescribeConsequences() =>
    [
        .. dryRun.ChangedSecrets.Select(static name => $"secret changed: {name}"),
        .. simulation.Changes.Select(move => $"predicted: {Describe(move)}"),
        .. simulation.ResourceNotes.Select(static note => $"predicted: {note}"),
        .. dryRun.QuorumAfter is "" ? [] : (string[])[$"quorum now: {dryRun.QuorumBefore}", $"quorum afterwards: {dryRun.QuorumAfter}"],
        .. dryRun.AbsentNodes.Select(static name => $"absent: {name} cannot check this change now"),
        .. dryRun.RestartSettings.Select(static setting => $"restart needed: {setting} takes effect when the daemon restarts"),
        .. dryRun.Warnings.Select(static warning => $"warning: {warning}"),
    ];

    /// <summary>Returns the preview as part of a JSON document.</summary>
    public ChangePreviewJson ToJson() => new(
        lines.Select(LineChangeJson.From), dryRun.ChangedSecrets,
        simulation.Changes.Select(move =>
            new PredictedMoveJson(move.Name, names.GetNodeName(move.From), names.GetNodeName(move.To), move.Reason, move.NeedsOperator)),
        dryRun.AbsentNodes, dryRun.RestartSettings, dryRun.Warnings, simulation.ResourceNotes, dryRun.QuorumBefore, dryRun.QuorumAfter);

    private string Describe(SupposedChange move) => (names.GetNodeName(move.From), names.GetNodeName(move.To)) switch
    {
        (null, null) => $"{move.Name} does not start: {move.Reason}",
        (null, var to) => $"{move.Name} starts on {to}",
        (var from, null) => $"{move.Name} stops on {from}: {move.Reason}",
        (var from, var to) when from == to => $"{move.Name} restarts on {to}",
        (var from, var to) => $"{move.Name} moves from {from} to {to}: {move.Reason}",
    };
}
