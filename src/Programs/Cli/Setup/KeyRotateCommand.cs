using System.CommandLine;
using Membership.Cli.Configuration;

namespace Membership.Cli.Setup;

/// <summary>Implements <c>mbr key rotate</c>.</summary>
internal static class KeyRotateCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host) =>
        new Command("rotate", "Replace the cluster key on all nodes of a managed cluster and at its witness. If interrupted, run it again.")
            .WithSystemDaemon(host, static async (context, _, cancellationToken) =>
            {
                await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
                var result = await KeyRotation.RunAsync(client, cancellationToken);
                context.WriteResult(
                    () => new RotatedKeyJson(result.KeyId, result.Nodes, WitnessKeyId: null),
                    $"key {result.KeyId} is active on {string.Join(", ", result.Nodes)}; no earlier key is accepted");
                return ExitCode.Ok;
            });
}
