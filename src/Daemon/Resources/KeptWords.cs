using System.Globalization;
using System.IO.MemoryMappedFiles;
using System.Runtime.InteropServices;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>Stores the nodes that operators have confirmed down, for the next daemon run on this host. Otherwise operators would have to confirm again after every daemon restart.</summary>
/// <remarks>
/// The store is a memory-mapped page, so it is updated in the same step that changes the confirmations and never waits for the disk.
/// Its content is invalid after this host or container restarts: the other node may have been powered on meanwhile, and an operator there may have confirmed this node down.
/// The page therefore records the kernel's boot id and the start time of PID 1.
/// </remarks>
internal sealed class KeptWords : IDisposable
{
    /// <summary>The name of the file in the keeper directory.</summary>
    public const string FileName = "confirmed-down";

    private const int PageBytes = 4096;
    private const int MachineOffset = 8;
    private const int WordsOffset = 64;
    private const int WordBytes = 2 * sizeof(ulong);
    private const int WordsMax = (PageBytes - WordsOffset) / WordBytes;

    private readonly MemoryMappedFile _file;
    private readonly MemoryMappedViewAccessor _page;
    private List<Absence> _words = [];

    /// <param name="path">The path of the page file, which is created if it does not exist.</param>
    /// <param name="machine">Identifies the current boot of this host or container.</param>
    /// <exception cref="IOException">The file cannot be used.</exception>
    public KeptWords(string path, byte[] machine)
    {
        using (var file = new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite))
        {
            if (file.Length < PageBytes) file.Write(new byte[PageBytes]);   // allocates the disk space now, so that later writes cannot run out of it
        }

        _file = MemoryMappedFile.CreateFromFile(path, FileMode.Open, null, PageBytes);
        _page = _file.CreateViewAccessor(0, PageBytes);
        var known = new byte[machine.Length];
        _page.ReadArray(MachineOffset, known, 0, known.Length);
        if (known.SequenceEqual(machine)) Earlier = Read();
        Write([]);
        _page.WriteArray(MachineOffset, machine, 0, machine.Length);
    }

    /// <summary>The confirmations that an earlier daemon run stored during the current boot of this host.</summary>
    public IReadOnlyList<Absence> Earlier { get; } = [];

    /// <summary>Returns an id for the current boot: the kernel's boot id plus the start time of PID 1, which distinguishes container restarts.</summary>
    public static byte[] ThisMachine()
    {
        var boot = Guid.Parse(File.ReadAllText("/proc/sys/kernel/random/boot_id")).ToByteArray();
        var status = File.ReadAllText("/proc/1/stat");
        var started = ulong.Parse(status[(status.LastIndexOf(')') + 2)..].Split(' ')[19], CultureInfo.InvariantCulture);   // field 22; the process name before it may contain spaces
        return [.. boot, .. MemoryMarshal.AsBytes([started])];
    }

    /// <summary>Replaces the stored confirmations. Called on the ring thread.</summary>
    public void Keep(IReadOnlyList<Absence> words)
    {
        if (!words.SequenceEqual(_words)) Write([.. words.Take(WordsMax)]);
    }

    /// <summary>Removes the confirmations of nodes that are present again, before those nodes can start anything. Called on the ring thread.</summary>
    public void Forget(IReadOnlyCollection<NodeId> here)
    {
        if (_words.Exists(word => here.Contains(word.Node))) Write(_words.FindAll(word => !here.Contains(word.Node)));
    }

    public void Dispose()
    {
        _page.Dispose();
        _file.Dispose();
    }

    private List<Absence> Read()
    {
        List<Absence> words = [];
        var count = Math.Min(_page.ReadInt32(0), WordsMax);
        for (var i = 0; i < count; i++) words.Add(new Absence(new NodeId((ushort)_page.ReadUInt64(WordsOffset + (i * WordBytes))), _page.ReadUInt64(WordsOffset + (i * WordBytes) + sizeof(ulong))));
        return words;
    }

    /// <summary>Writes the confirmations. The count is zeroed first and set last, so a process killed in between leaves an empty list.</summary>
    private void Write(List<Absence> words)
    {
        _page.Write(0, 0);
        Thread.MemoryBarrier();
        for (var i = 0; i < words.Count; i++)
        {
            _page.Write(WordsOffset + (i * WordBytes), (ulong)words[i].Node.Value);
            _page.Write(WordsOffset + (i * WordBytes) + sizeof(ulong), words[i].Since);
        }

        Thread.MemoryBarrier();
        _page.Write(0, words.Count);
        _words = words;
    }
}
