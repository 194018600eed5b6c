using System.Globalization;
using System.Runtime.InteropServices;
using Membership.KeeperContract;
using Membership.Node;

namespace Membership.Daemon.Keeper;

/// <summary>Maps the file of the <see cref="InheritancePage"/>, so that no update waits for the disk or is lost in a crash.</summary>
internal sealed unsafe class InheritanceStore : IDisposable
{
    /// <summary>The name of the file in the keeper directory.</summary>
    public const string FileName = "inheritance";

    private readonly MappedFile _file;

    /// <summary>Takes over the file, which is empty afterwards.</summary>
    /// <param name="directory">The keeper directory.</param>
    /// <param name="bootId">Identifies the current boot of this host or container.</param>
    /// <param name="isLeaseValid">The previous daemon's lease has not expired.</param>
    /// <exception cref="IOException">The file cannot be used.</exception>
    public InheritanceStore(string directory, byte[] bootId, bool isLeaseValid)
    {
        var path = Path.Combine(directory, FileName);
        var earlier = EarlierInheritance.Take(directory, bootId);
        using (var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite))
        {
            // Allocates the disk space now, so that later writes cannot run out of it.
            if (file.Length < InheritancePage.Bytes) file.Write(new byte[InheritancePage.Bytes]);
        }

        _file = new MappedFile(new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Read), InheritancePage.Bytes);
        Predecessor = new Predecessor(earlier ?? Page.ToArray(), bootId, isLeaseValid);
        InheritancePage.Begin(Page, bootId);
    }

    /// <summary>The previous daemon's record, as it was when this store took over the file.</summary>
    public Predecessor Predecessor { get; }

    /// <summary>The mapped page. Only the ring thread writes it.</summary>
    public Span<byte> Page => new(_file.Start, InheritancePage.Bytes);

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

    public void Dispose() => _file.Dispose();
}
