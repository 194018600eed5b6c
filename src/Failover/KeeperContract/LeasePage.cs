using System.Diagnostics;

namespace Membership.KeeperContract;

/// <summary>
/// The memory page shared by daemon and keeper that holds the lease deadline: the time until which this node may run its resources.
/// </summary>
/// <remarks>
/// Offset 0: the deadline in CLOCK_MONOTONIC nanoseconds, a little-endian int64.
/// Offset 8: the expiry count, an int64 that counts how often the lease had expired before it was renewed.
/// Offset 16: the kernel's 16-byte boot ID, because the clock restarts at each boot.
/// Offset 32: the previous deadline, an int64.
/// Offset 40: non-zero while the previous deadline still applies, because the writer has not yet verified that the renewal was in time.
/// Offset 48: flags that only a daemon of release 0.3.0 writes.
/// Offset 56: one more than the nanoseconds for which the host had been suspended when the deadline was written, or 0 if that is unknown.
/// One process writes the page, and any process may read it.
/// </remarks>
public sealed unsafe class LeasePage : IDisposable
{
    /// <summary>The size of the lease file in bytes.</summary>
    public const int PageBytes = 4096;

    /// <summary>
    /// The deadline of a lease that never expires. Used when an operator wants resources to keep running while no daemon is present.
    /// </summary>
    public const long UnlimitedDeadline = long.MaxValue;

    private const int ExpiryCountOffset = 8;
    private const int BootIdOffset = 16;
    private const int PreviousDeadlineOffset = 32;
    private const int UnverifiedFlagOffset = 40;
    private const int SleptOffset = 56;
    private const int UsedBytes = 64;
    private const string BootIdFile = "/proc/sys/kernel/random/boot_id";

    private readonly MappedFile _file;
    private readonly byte* _page;
    private readonly SleepMeter _sleep;

    private LeasePage(FileStream file, SleepMeter sleep)
    {
        _sleep = sleep;
        _file = new MappedFile(file, PageBytes);
        _page = _file.Start;
    }

    /// <summary>The current time on the lease clock: CLOCK_MONOTONIC in nanoseconds.</summary>
    public static long MonotonicNowNs => Stopwatch.GetTimestamp();   // On Linux, Stopwatch uses exactly that clock and unit.

    /// <summary>Opens the lease page, or creates one with an expired lease. A lease from an earlier boot is reset to expired.</summary>
    /// <exception cref="IOException">The file cannot be created or mapped.</exception>
    public static LeasePage Create(string path)
    {
        var page = Map(path, FileMode.OpenOrCreate, new SleepMeter());
        var boot = Guid.Parse(File.ReadAllText(BootIdFile)).ToByteArray();
        var storedBootId = new Span<byte>(page._page + BootIdOffset, boot.Length);
        if (storedBootId.SequenceEqual(boot)) return page;
        Volatile.Write(ref *(long*)page._page, 0);
        boot.CopyTo(storedBootId);
        return page;
    }

    /// <summary>Opens an existing lease page.</summary>
    /// <exception cref="IOException">The file does not exist or cannot be mapped.</exception>
    public static LeasePage Open(string path, SleepMeter? sleep = null) => Map(path, FileMode.Open, sleep ?? new SleepMeter());

    /// <summary>
    /// The number of times <see cref="WriteDeadline"/> renewed a lease that had already expired. A reader that sees the count change knows
    /// that it missed an expiry.
    /// </summary>
    public long ExpiryCount => Volatile.Read(ref *(long*)(_page + ExpiryCountOffset));

    /// <summary>Returns the lease deadline on the <see cref="MonotonicNowNs"/> clock. A suspension of the host brings it forward.</summary>
    public long ReadDeadline()
    {
        // Read before the deadline, which is written first, so that no deadline is paired with a later suspension than its own.
        var slept = Volatile.Read(ref *(long*)(_page + SleptOffset));

        // Read the deadline before the flag. While the flag is set the new deadline is unverified, and once it is clear any expiry has been
        // counted.
        var deadline = Volatile.Read(ref *(long*)_page);
        if (Volatile.Read(ref *(long*)(_page + UnverifiedFlagOffset)) != 0)
            deadline = Math.Min(deadline, Volatile.Read(ref *(long*)(_page + PreviousDeadlineOffset)));
        return slept == 0 || deadline == UnlimitedDeadline ? deadline : deadline - Math.Max(0, _sleep.Read().SleptNs - (slept - 1));
    }

    /// <summary>Sets the lease deadline. Makes no system call, and must always be called from the same thread.</summary>
    public void WriteDeadline(long deadline)
    {
        var slept = _sleep.Read().SleptNs;
        var previousDeadline = ReadDeadline();
        var hadExpired = MonotonicNowNs >= previousDeadline;
        if (hadExpired) IncrementExpiryCount();
        Volatile.Write(ref *(long*)(_page + PreviousDeadlineOffset), previousDeadline);
        Volatile.Write(ref *(long*)(_page + UnverifiedFlagOffset), 1);
        Volatile.Write(ref *(long*)_page, deadline);
        Volatile.Write(ref *(long*)(_page + SleptOffset), slept + 1);
        // The thread may have been frozen just before the store. The previous deadline applies until this check has run.
        if (!hadExpired && MonotonicNowNs >= previousDeadline) IncrementExpiryCount();
        Volatile.Write(ref *(long*)(_page + UnverifiedFlagOffset), 0);
    }

    /// <summary>Unmaps the page. The file is not deleted.</summary>
    public void Dispose() => _file.Dispose();

    private void IncrementExpiryCount() => Volatile.Write(ref *(long*)(_page + ExpiryCountOffset), ExpiryCount + 1);

    private static LeasePage Map(string path, FileMode mode, SleepMeter sleep)
    {
        var file = new FileStream(path, new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.ReadWrite,
            Share = FileShare.ReadWrite,
            UnixCreateMode = mode is FileMode.Open ? null : UnixFileMode.UserRead | UnixFileMode.UserWrite,
        });
        try
        {
            // Allocate the page's disk space now, leaving the used bytes unchanged. On a full disk this throws, whereas a later write to
            // the mapping would kill the process.
            if (mode is not FileMode.Open) RandomAccess.Write(file.SafeFileHandle, new byte[PageBytes - UsedBytes], UsedBytes);
            return new LeasePage(file, sleep);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }
}
