using System.Net.Security;
using Grpc.Net.Client;
using Membership.Configuration;
using Membership.Grpc.Tls;
using Membership.Settings.Enrollment;

namespace Membership.Daemon.Witness.Client;

/// <summary>Opens a node's channel to the witness, with certificate files or with a certificate that the node issues itself.</summary>
internal static class WitnessChannel
{
    /// <summary>Creates a channel that reads its credentials when it connects.</summary>
    public static GrpcChannel Open(WitnessSettings settings, string node)
    {
        var witness = settings.Witness;
        var address = new UriBuilder(Uri.UriSchemeHttps, witness.Host, witness.Port).Uri;
        return witness switch
        {
            { Enrollment: { } enrollment } =>
                TlsChannel.OpenWithOptions(address, () => CreateOptions(settings, enrollment, node), WitnessCodec.MessageBytesMax),
            { Tls: { } files } => TlsChannel.Open(address, files, WitnessCodec.MessageBytesMax),
            _ => throw new System.Diagnostics.UnreachableException("the witness has no credentials"),
        };
    }

    private static SslClientAuthenticationOptions CreateOptions(WitnessSettings settings, WitnessEnrollment enrollment, string node)
    {
        var errors = new ConfigurationErrorList(settings.KeyFile);
        var keys = settings.GetLoadedKeys?.Invoke() is { } loaded && enrollment.CheckKeys(settings.KeyFile, loaded) is null
            ? loaded
            : KeyFile.Read(settings.KeyFile, errors);
        if ((errors.HasNoErrors ? enrollment.CheckKeys(settings.KeyFile, keys) : errors.Errors[0]) is { } error)
            throw new TlsFileException(settings.KeyFile, error.ToString());
        var certificate = DerivedAuthority.Issue(
            settings.Cluster, keys.First(key => key.Id == enrollment.KeyId).Secret, NodeCertificate.FormatNodeUri(settings.Cluster, node));
        return PinnedTls.CreateClientOptions(certificate, enrollment.Fingerprint);
    }
}
