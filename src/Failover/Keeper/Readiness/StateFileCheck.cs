using Membership.Linux;

namespace Membership.Keeper.Readiness;

/// <summary>Finds out whether a full or read-only file system keeps the keeper from recording a start, and so from starting.</summary>
/// <param name="trySave">Writes the state file, and returns whether that succeeded.</param>
internal sealed class StateFileCheck(string directory, Func<bool> trySave)
{
    private const ulong AmpleBytes = 1 << 20;

    /// <summary>Writes only if the file system's figures give reason to. They do not decide, because root may use a reserve.</summary>
    public bool IsWritable() => HasAmpleSpace() || trySave();

    private bool HasAmpleSpace() =>
        FileCalls.StatFileSystem(directory, out var disk) == 0 && !disk.IsReadOnly && disk.BlocksAvailable * disk.BlockBytes >= AmpleBytes
        && (disk.TotalInodes == 0 || disk.InodesAvailable > 0);
}
