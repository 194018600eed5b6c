using System.Globalization;
using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Stores the nodes that operators have confirmed down or that departed cleanly, for the next daemon run on this host. Otherwise operators
/// would have to confirm again after every daemon restart.
/// </summary>
/// <remarks>
/// The store is a memory-mapped page, so it is updated in the same step that changes the confirmations and never waits for the disk. Its
/// content is invalid after this host or container restarts: the other node may have been powered on meanwhile, and an operator there may
/// have confirmed this node down. The page therefore records the kernel's boot id and the start time of PID 1.
/// </remarks>
internal sealed class ConfirmedDownStore : IDisposable
{
    /// <summary>The name of the file in the keeper directory.</summary>
    public const string FileName = "confirmed-down";

    private const int PageBytes = 4096;
    private const int BootIdentityOffset = 8;
    private const int EntriesOffset = 64;
    private const int EntryBytes = 2 * sizeof(ulong);
    private const ulong DepartureFlag = 1UL << 16;   // stored above the node id
    private const int EntriesMax = (PageBytes - EntriesOffset) / EntryBytes;

    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _page;
    private List<Absence> _confirmations = [];

    /// <param name="path">The path of the page file, which is created if it does not exist.</param>
    /// <param name="bootIdentity">Identifies the current boot of this host or container.</param>
    /// <exception cref="IOException">The file cannot be used.</exception>
    public ConfirmedDownStore(string path, byte[] bootIdentity)
    {
        using (var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite))
        {
            // Allocates the disk space now, so that later writes cannot run out of it.
            if (file.Length < PageBytes) file.Write(new byte[PageBytes]);
        }

        _file = MemoryMappedFile.CreateFromFile(path, FileMode.Open, null, PageBytes);
        _page = _file.CreateViewAccessor(0, PageBytes);
        var storedIdentity = new byte[bootIdentity.Length];
        _page.ReadArray(BootIdentityOffset, storedIdentity, 0, storedIdentity.Length);
        IsFromSameBoot = storedIdentity.SequenceEqual(bootIdentity);
        if (IsFromSameBoot) RecoveredConfirmations = Read();
        Write([]);
        _page.WriteArray(BootIdentityOffset, bootIdentity, 0, bootIdentity.Length);
    }

    /// <summary>True if the previous daemon ran during the current boot of this host.</summary>
    public bool IsFromSameBoot { get; }

    /// <summary>The confirmations that an earlier daemon run stored during the current boot of this host.</summary>
    public IReadOnlyList<Absence> RecoveredConfirmations { get; } = [];

    /// <summary>
    /// Returns an id for the current boot: the kernel's boot id plus the start time of PID 1, which distinguishes container restarts.
    /// </summary>
    public static byte[] GetHostBootId()
    {
        var boot = Guid.Parse(File.ReadAllText("/proc/sys/kernel/random/boot_id")).ToByteArray();
        var status = File.ReadAllText("/proc/1/stat");
        // Field 22; the process name before it may contain spaces.
        var started = ulong.Parse(status[(status.LastIndexOf(')') + 2)..].Split(' ')[19], CultureInfo.InvariantCulture);
        return [.. boot, .. MemoryMarshal.AsBytes([started])];
    }

    /// <summary>Replaces the stored confirmations. Called on the ring thread.</summary>
    public void Save(IReadOnlyList<Absence> confirmations)
    {
        if (!confirmations.SequenceEqual(_confirmations)) Write([.. confirmations.Take(EntriesMax)]);
    }

    /// <summary>
    /// Removes the confirmations of nodes that are present again, before those nodes can start anything. Called on the ring thread.
    /// </summary>
    public void Remove(IReadOnlyCollection<NodeId> presentNodes)
    {
        if (_confirmations.Exists(confirmation => presentNodes.Contains(confirmation.Node)))
            Write(_confirmations.FindAll(confirmation => !presentNodes.Contains(confirmation.Node)));
    }

    public void Dispose()
    {
        _page.SafeMemoryMappedViewHandle.Dispose();   // or the view would be flushed, which fails for locked memory
        _page.Dispose();
        _file.Dispose();
    }

    private List<Absence> Read()
    {
        List<Absence> confirmations = [];
        var count = Math.Min(Math.Abs((long)_page.ReadInt32(0)), EntriesMax);
        for (var i = 0; i < count; i++)
        {
            var node = _page.ReadUInt64(EntriesOffset + (i * EntryBytes));
            var id = _page.ReadUInt64(EntriesOffset + (i * EntryBytes) + sizeof(ulong));
            confirmations.Add(new Absence(new NodeId((ushort)node), id) { IsDeparture = (node & DepartureFlag) != 0 });
        }

        return confirmations;
    }

    /// <summary>
    /// Writes the confirmations. The count is zeroed first and set last, so a process killed in between leaves an empty list.
    /// </summary>
    /// <remarks>In the format of the page, the count is negated if there is a departure.</remarks>
    private void Write(List<Absence> confirmations)
    {
        _page.Write(0, 0);
        Thread.MemoryBarrier();
        for (var i = 0; i < confirmations.Count; i++)
        {
            _page.Write(EntriesOffset + (i * EntryBytes), confirmations[i].Node.Value | (confirmations[i].IsDeparture ? DepartureFlag : 0));
            _page.Write(EntriesOffset + (i * EntryBytes) + sizeof(ulong), confirmations[i].Id);
        }

        Thread.MemoryBarrier();
        _page.Write(0, confirmations.Exists(static each => each.IsDeparture) ? -confirmations.Count : confirmations.Count);
        _confirmations = confirmations;
    }
}
