using System.Text;
using Membership.Links;
using Membership.Text;
using Proto = Membership.V1;

namespace Membership.Requests;

/// <summary>Validates and converts what clients say about themselves.</summary>
public static class ClientIdentities
{
    /// <summary>The maximum number of identities in one response, which keeps it below the message limit of gRPC clients.</summary>
    public const int PerResponseMax = 5000;

    /// <summary>Returns the reason that an identity is refused, or null.</summary>
    public static string? Validate(Proto.ClientIdentity? client)
    {
        if (client is null) return null;
        if (Encoding.UTF8.GetByteCount(client.Label) is > ClientDescription.LabelBytesMax and var bytes)
            return $"a client's label can have at most {ClientDescription.LabelBytesMax} bytes of UTF-8; this one has {bytes}";
        return client.Label.Any(char.IsControl) ? "a client's label must not contain control characters" : null;
    }

    /// <summary>Converts a valid identity. Its empty fields are taken from what the daemon has observed.</summary>
    public static ClientDescription FromProto(Proto.ClientIdentity? client, ClientDescription observed) => new(
        ToName(client is { Host.Length: > 0 } ? client.Host : observed.Host, ClientDescription.HostBytesMax),
        client is { Pid: > 0 } ? client.Pid : observed.ProcessId,
        ToName(client is { Program.Length: > 0 } ? client.Program : observed.Program, ClientDescription.ProgramBytesMax),
        client?.Label ?? "");

    public static Proto.ClientIdentity ToProto(ClientDescription client) =>
        new() { Host = client.Host, Pid = client.ProcessId, Program = client.Program, Label = client.Label };

    /// <summary>A client has not chosen its host's or its program's name, so an unsuitable one is adapted instead of refused.</summary>
    private static string ToName(string text, int bytesMax)
    {
        var name = new StringBuilder();
        foreach (var rune in Printable.Escape(text, bytesMax).EnumerateRunes())
        {
            if ((bytesMax -= rune.Utf8SequenceLength) < 0) break;
            name.Append(rune);
        }

        return name.ToString();
    }
}
