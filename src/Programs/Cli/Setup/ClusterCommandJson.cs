using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Setup;

/// <summary>The output of <c>mbr cluster init</c>.</summary>
internal sealed record NewClusterJson(
    string Cluster, string Node, IEnumerable<string> Addresses, string Configuration, bool Started, bool Unchanged) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.NewClusterJson;
}

/// <summary>The first line of <c>mbr cluster invite</c>.</summary>
internal sealed record InvitationJson(string Token, string Address, long ExpiresInMs) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.InvitationJson;
}

/// <summary>The output of <c>mbr cluster join</c>, and the last line of <c>invite</c>. A witness has no node name.</summary>
internal sealed record JoinedHostJson(
    string Cluster, string? Node, bool Witness, IEnumerable<string> Addresses, IEnumerable<string> Warnings, bool Unchanged) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.JoinedHostJson;
}

/// <summary>The output of <c>mbr cluster manage</c> and <c>unmanage</c>.</summary>
internal sealed record ManagedStateJson(string Configuration, bool Managed, bool Changed) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.ManagedStateJson;
}

/// <summary>A progress line on standard error.</summary>
internal sealed record SetupProgressJson(string Progress) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.SetupProgressJson;
}

/// <summary>The output of <c>mbr key rotate</c>.</summary>
/// <param name="WitnessKeyId">An earlier key that the witness still trusts. Always null, because the command then fails.</param>
internal sealed record RotatedKeyJson(uint KeyId, IEnumerable<string> Nodes, uint? WitnessKeyId) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.RotatedKeyJson;
}

/// <summary>The last line of <c>mbr cluster leave</c>.</summary>
internal sealed record LeftClusterJson(bool Left, IEnumerable<string> Deleted, string SavedConfiguration) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => SetupJsonContext.Default.LeftClusterJson;
}
