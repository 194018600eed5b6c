using System.Security.Cryptography.X509Certificates;
using Membership.Grpc.Tls;

namespace Membership.Daemon.Witness;

/// <summary>Checks the identity in a node's certificate: a URI subject alternative name that contains the cluster and the node.</summary>
internal static class NodeCertificate
{
    /// <summary>
    /// Returns <c>membership://CLUSTER/node/NAME</c>. The URI is unique, because cluster and node names cannot contain a slash.
    /// </summary>
    public static string FormatNodeUri(string cluster, string node) => $"membership://{cluster}/node/{node}";

    /// <summary>
    /// Returns null if the certificate identifies this node. Otherwise returns an error with the actual and the required names.
    /// </summary>
    public static string? Validate(X509Certificate2 certificate, string cluster, string node)
    {
        var required = FormatNodeUri(cluster, node);
        var names = CertificateNames.Of(certificate);
        if (names.Contains(required, StringComparer.Ordinal)) return null;
        var actual = names.Count == 0 ? "contains no names" : $"is for {Text.Printable.Escape(string.Join(", ", names), 200)}";
        return $"the certificate {actual}; node {node} of cluster {cluster} needs a certificate with the subject alternative name "
            + $"URI:{required}";
    }
}
