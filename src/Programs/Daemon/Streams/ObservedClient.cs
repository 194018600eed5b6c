using Membership.Grpc.Unix;
using Membership.Links;

namespace Membership.Daemon.Streams;

/// <summary>Describes a client from what the daemon can see, for the fields that the client itself leaves empty.</summary>
internal static class ObservedClient
{
    /// <param name="processId">The id of a local client's process, or 0 for any other client.</param>
    public static ClientDescription Describe(int processId) => processId == 0
        ? new ClientDescription("", 0, "", "")
        : new ClientDescription(Environment.MachineName, (uint)processId, ReadProgram(processId), "");

    public static ClientDescription Describe(UnixPeer? peer) => Describe(peer?.ProcessId ?? 0);

    private static string ReadProgram(int processId)
    {
        try
        {
            return File.ReadAllText($"/proc/{processId}/comm").TrimEnd('\n');
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return "";   // the process has exited, or is hidden from this user
        }
    }
}
