using System.Text;
using Grpc.Core;
using Membership.Cli.Access;
using Membership.Cli.Configuration;
using Membership.Grpc.Tls;
using Membership.Settings.Enrollment;
using Membership.V1;

namespace Membership.Cli.Setup;

/// <summary>Moves a witness that joined by invitation to the active cluster key. See ADR 0011.</summary>
/// <remarks>After each step the witness trusts the key that the configuration names, so an interruption costs no vote.</remarks>
internal static class WitnessKeyChange
{
    private const int ResponseBytesMax = 1024;

    public static async Task RunAsync(ClusterEditor cluster, CancellationToken cancellationToken)
    {
        var activeId = await TrustPresentKeysAsync(cluster, cancellationToken);
        await cluster.EditAsync(
            present => present.File.Witness is null ? present.File : present.File.WithWitnessKey(activeId), null, null, cancellationToken);
        await TrustPresentKeysAsync(cluster, cancellationToken);
    }

    /// <summary>Makes the witness trust only the configured key and the active one, and returns the id of the latter.</summary>
    private static async Task<int> TrustPresentKeysAsync(ClusterEditor cluster, CancellationToken cancellationToken)
    {
        var present = await cluster.ReadSettledAsync(cancellationToken);
        present.RequireAllVoters("it could miss the witness's new key");
        var file = present.File;
        var keys = KeyFileEntry.Parse(file.KeyFile, await cluster.ReadKeysAsync(cancellationToken));
        if (WitnessKey.ReadWitness(file.Location, Encoding.UTF8.GetBytes(file.Text)) is not { Enrollment: { } enrollment } witness
            || keys.FirstOrDefault(key => key.Id == enrollment.KeyId) is not { } configured)
            throw SetupReports.Fail("the witness was changed meanwhile", "repeat the command");
        var active = keys.First(static key => key.IsActive);
        var request = new ReplaceAuthoritiesRequest();
        foreach (var key in keys.Where(key => key == configured || key == active))
            request.Certificates.Add(DerivedAuthority.ExportCertificate(file.Cluster, key.Secret));
        using var identity = DerivedAuthority.Issue(file.Cluster, configured.Secret, $"membership://{file.Cluster}/rotation");
        using var channel = TlsChannel.OpenWithOptions(
            new UriBuilder(Uri.UriSchemeHttps, witness.Host, witness.Port).Uri,
            () => PinnedTls.CreateClientOptions(identity, enrollment.Fingerprint), ResponseBytesMax);
        try
        {
            await new WitnessService.WitnessServiceClient(channel).ReplaceAuthoritiesAsync(
                request, deadline: (cluster.Context.Host.Time.GetUtcNow() + Invitation.RequestTimeout).UtcDateTime,
                cancellationToken: cancellationToken);
            return active.Id;
        }
        catch (RpcException error)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var reason = error.StatusCode switch
            {
                StatusCode.Unimplemented => "needs an upgrade before it can change its key",
                StatusCode.FailedPrecondition => $"refused: {error.Status.Detail}",
                _ => $"does not answer, or does not accept key {configured.Id} and must be invited again with mbr witness add",
            };
            throw SetupReports.Fail($"the witness at {witness.Address} {reason}", "repeat the command afterwards");
        }
    }
}
