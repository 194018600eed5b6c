using Grpc.Core;
using Membership.Configuration;
using Membership.Grpc.Tls;
using Membership.Links;

namespace Membership.Daemon.Witness.Client;

/// <summary>Finds out whether an enrolled witness would accept this node under a proposed configuration, without a session.</summary>
internal static class WitnessTrial
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    /// <summary>The witness has no such method, and says so only to a client whose certificate it accepts.</summary>
    private static readonly Method<byte[], byte[]> Knock = new(
        MethodType.Unary, "membership.v1.WitnessService", "Knock", Marshallers.Create<byte[]>(static each => each, static each => each),
        Marshallers.Create<byte[]>(static each => each, static each => each));

    /// <summary>Returns why the witness is of no use with this file, or null. Unchanged settings are not tried.</summary>
    public static async Task<string?> FindRefusalAsync(
        ClusterConfiguration file, ClusterConfiguration active, NodeConfiguration self, IncarnationId incarnation,
        IReadOnlyList<ClusterKey> keys, CancellationToken cancellationToken)
    {
        if (file.Quorum.Witness is not { Enrollment: not null } next || file.FindNode(self.Id) is null
            || (next.Address, next.Enrollment) == (active.Quorum.Witness?.Address, active.Quorum.Witness?.Enrollment)
            || WitnessSetup.CreateSettings(file, self, incarnation, () => keys) is not { } settings)
            return null;
        try
        {
            using var channel = WitnessChannel.Open(settings, self.Name);
            var options =
                new CallOptions(deadline: TimeProvider.System.GetUtcNow().UtcDateTime + Timeout, cancellationToken: cancellationToken);
            await channel.CreateCallInvoker().AsyncUnaryCall(Knock, null, options, []);
            return null;
        }
        catch (RpcException answer) when (answer.StatusCode == StatusCode.Unimplemented)
        {
            return null;
        }
        catch (Exception error) when (error is RpcException or TlsFileException)
        {
            return $"the witness at {next.Address} does not answer or does not accept these credentials, so it would give no votes. "
                + (active.Quorum.Witness?.Enrollment is { } known && known.Fingerprint == next.Enrollment.Fingerprint
                    && known.KeyId != next.Enrollment.KeyId
                    ? $"Keep quorum.witness.key_id at {known.KeyId}, which a key rotation may have set."
                    : "To set it up again, run mbr witness add.");
        }
    }
}
