using System.CommandLine;
using Membership.Cli.Configuration;

namespace Membership.Cli.Setup;

/// <summary>Implements <c>mbr key rotate</c>.</summary>
internal static class KeyRotateCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host) =>
        new Command("rotate", "Replace the cluster key on all nodes of a managed cluster. If it is interrupted, run it again.")
            .WithSystemDaemon(host, static async (context, _, cancellationToken) =>
            {
                await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
                var result = await client.RotateKeyAsync(cancellationToken);
                context.WriteResult(
                    () => new RotatedKeyJson(result.KeyId, result.Nodes, result.WitnessKeyId == 0 ? null : result.WitnessKeyId),
                    $"key {result.KeyId} is active on {string.Join(", ", result.Nodes)}; no earlier key is accepted");
                if (result.WitnessKeyId != 0)
                    context.ReportProgress(
                        $"note: the witness still trusts key {result.WitnessKeyId}. "
                        + "If that key may have been stolen, let the witness join again: mbr witness add");
                return ExitCode.Ok;
            });
}
