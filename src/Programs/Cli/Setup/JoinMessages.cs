using System.Text.Json.Serialization;
using Membership.Changes.Editing;

namespace Membership.Cli.Setup;

/// <summary>The two requests of a join. Each has its own connection and can be repeated.</summary>
internal enum JoinStep
{
    /// <summary>The host asks for its files.</summary>
    Prepare = 1,

    /// <summary>The host has started its service and asks for its vote.</summary>
    Complete = 2,
}

/// <summary>A request of the joining host.</summary>
/// <param name="Secret">The secret of the token.</param>
/// <param name="Name">The name of the node.</param>
/// <param name="Version">The version of mbr on the host.</param>
/// <param name="Addresses">The addresses that the operator has chosen; otherwise empty.</param>
/// <param name="HostAddresses">All IP addresses of the host, beginning with the source address of the connection.</param>
/// <param name="IsConfigured">Whether the host already has a configuration, which must then belong to the inviting cluster.</param>
/// <param name="KeyProof">For a configured node, the HMAC of the secret under its cluster key.</param>
/// <param name="HostName">The name by which the daemon will find its node. Null if the operator starts the daemon and names it.</param>
internal sealed record JoinRequest(
    JoinStep Step,
    byte[] Secret,
    string Name,
    string Version,
    IReadOnlyList<string> Addresses,
    IReadOnlyList<string> HostAddresses,
    bool IsConfigured = false,
    byte[]? KeyProof = null,
    string? HostName = null);

/// <summary>The reply to a <see cref="JoinRequest"/>. Exactly one field is set.</summary>
/// <param name="Rejection">The reason why the token is not accepted.</param>
/// <param name="Failure">The reason why the step failed. The host may repeat the request.</param>
internal sealed record JoinReply(
    string? Rejection = null, string? Failure = null, NodeFiles? Node = null, WitnessFiles? Witness = null, JoinedHost? Result = null);

/// <summary>The files of a new node.</summary>
/// <param name="Version">The desired version, to which the configuration and the secrets belong.</param>
/// <param name="Digest">The digest of that version's bundle.</param>
/// <param name="Keys">The content of the cluster's key file.</param>
internal sealed record NodeFiles(
    ulong Version, string Digest, byte[] Configuration, IReadOnlyDictionary<string, byte[]> Secrets, byte[] Keys)
{
    /// <summary>Only written. A host with release 0.3.0 requires it, and then closes the configuration to other users too.</summary>
    public bool IsPrivate { get; } = true;
}

/// <summary>The data from which a witness writes its files. All of it is public.</summary>
/// <param name="Listen">The address on which the witness must listen.</param>
/// <param name="Authority">The certificate of the CA that signs the nodes' certificates.</param>
internal sealed record WitnessFiles(string Cluster, string Listen, string Authority);

/// <summary>A completed join, as both commands print it.</summary>
/// <param name="Node">The name of the node, or null for a witness.</param>
internal sealed record JoinedHost(string Cluster, string? Node, IReadOnlyList<string> Addresses, IReadOnlyList<string> Warnings)
{
    /// <summary>The host was a member before the command.</summary>
    [JsonIgnore]
    public bool IsUnchanged { get; init; }

    private string Summary => IsUnchanged
        ? $"{Node ?? "the witness"} already belongs to the cluster {Cluster}; nothing was changed"
        : $"{Node ?? "the witness"} ({string.Join(", ", Addresses)}) has joined the cluster {Cluster}";

    /// <summary>Describes a node that needs no join.</summary>
    public static JoinedHost ForMember(string cluster, NodeListEntry node) =>
        new(cluster, node.Name, [.. node.Links.Select(static link => link.ToString())], []) { IsUnchanged = true };

    /// <summary>Prints the result to standard output and the warnings to standard error.</summary>
    public void Write(CommandContext context)
    {
        context.WriteResult(() => new JoinedHostJson(Cluster, Node, Witness: Node is null, Addresses, Warnings, IsUnchanged), Summary);
        ReportWarnings(context);
    }

    /// <summary>Prints the result and the warnings to standard error.</summary>
    public void Report(CommandContext context)
    {
        context.ReportProgress(Summary);
        ReportWarnings(context);
    }

    private void ReportWarnings(CommandContext context)
    {
        foreach (var warning in Warnings) context.ReportProgress($"warning: {warning}");
    }
}

/// <summary>The wire format of the messages. Unknown fields are ignored, so that two releases can work together.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(JoinRequest))]
[JsonSerializable(typeof(JoinReply))]
internal sealed partial class JoinJson : JsonSerializerContext;
