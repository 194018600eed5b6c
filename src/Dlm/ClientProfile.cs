using Membership.Links;
using Membership.Quorum;

namespace Membership.Dlm;

/// <summary>The replicated description of a lock session's client.</summary>
/// <param name="Description">The client as it is shown.</param>
/// <param name="Processes">
/// Lets a later daemon on the client's host find out whether the client has exited. Only the host interprets it. Empty for a remote client.
/// </param>
public sealed record ClientProfile(ClientDescription Description, byte[] Processes)
{
    /// <summary>The maximum length of <see cref="Processes"/>.</summary>
    public const int ProcessesBytesMax = 32;

    internal void Write(StateWriter writer)
    {
        writer.WriteBlob(Description.ToBytes());
        writer.WriteBlob(Processes);
    }

    /// <summary>Parses a profile. Malformed input fails the reader.</summary>
    internal static ClientProfile Read(ref StateReader reader)
    {
        var description = ClientDescription.Parse(reader.ReadBlob());
        var processes = reader.ReadBlob();
        if (description is null || processes.Length > ProcessesBytesMax) reader.MarkFailed();
        return new ClientProfile(description ?? new ClientDescription("", 0, "", ""), processes.ToArray());
    }
}
