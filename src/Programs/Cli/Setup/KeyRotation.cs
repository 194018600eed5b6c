using Membership.Cli.Configuration;
using Membership.V1;

namespace Membership.Cli.Setup;

/// <summary>Replaces the cluster key on the nodes, and then at a witness that joined by invitation.</summary>
internal static class KeyRotation
{
    /// <summary>Returns once no earlier key opens the ring or the witness.</summary>
    public static async Task<RotateKeyResponse> RunAsync(ManagedConfigurationClient client, CancellationToken cancellationToken)
    {
        var result = await client.RotateKeyAsync(cancellationToken);
        if (result.WitnessKeyId == 0) return result;
        try
        {
            await WitnessKeyChange.RunAsync(new ClusterEditor(client.Context, client), cancellationToken);
            return result;
        }
        catch (Exception failure) when (ChangeErrors.Translate(failure, client.Context) is { } error)
        {
            throw new CliException(
                ErrorCatalogue.RotationStopped, failure,
                ("detail", $"the nodes use key {result.KeyId}, but key {result.WitnessKeyId} may still open the witness: {error.Message}"));
        }
    }

    /// <summary>Locks out a host that is no longer a node. Returns what remains for the operator to do about its disk.</summary>
    /// <remarks>A rotation that is impossible now does not fail the command, whose own change has taken effect.</remarks>
    /// <param name="host">Names that host in a sentence.</param>
    public static async Task<string> LockOutAsync(ManagedConfigurationClient client, string host, CancellationToken cancellationToken)
    {
        try
        {
            var result = await RunAsync(client, cancellationToken);
            return $"change the passwords, because {host} still has them; its key is no longer accepted (key {result.KeyId} is active)";
        }
        catch (Exception failure) when (ChangeErrors.Translate(failure, client.Context) is { } error)
        {
            return $"{NodeChangeCommands.DescribeRotation(host)}; {error.Message}";
        }
    }
}
