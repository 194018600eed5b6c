using System.Text;

namespace Membership.Corosync.Hosting;

/// <summary>Holds the record lock on corosync's pid file, so that only one corosync or bridge runs on the node.</summary>
internal sealed class InstanceLock(FileStream file) : IDisposable
{
    private const string PidFile = "/run/corosync.pid";

    /// <exception cref="BridgeException">Another process holds the lock, or the file cannot be written.</exception>
    public static InstanceLock Acquire()
    {
        try
        {
            var file = new FileStream(PidFile, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite, bufferSize: 0);
            Span<byte> text = stackalloc byte[16];
            int? holder = int.TryParse(text[..file.Read(text)], out var pid) ? pid : null;
            Lock(file, holder);
            if (holder is { } previous) RemoveSharedMemory(previous);
            file.SetLength(0);
            file.Write(Encoding.ASCII.GetBytes($"{Environment.ProcessId}\n"));
            return new InstanceLock(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new BridgeException(BridgeExitCode.InputOutput, $"cannot take over {PidFile}: {failure.Message}");
        }
    }

    public void Dispose()
    {
        File.Delete(PidFile);
        file.Dispose();
    }

    private static void Lock(FileStream file, int? holder)
    {
        try
        {
            file.Lock(0, 0);   // A length of 0 covers the whole file.
        }
        catch (IOException)
        {
            file.Dispose();
            throw new BridgeException(
                BridgeExitCode.AlreadyRunning,
                $"corosync or another membership-corosync is already running on this node (pid {holder}). Stop it first.");
        }
    }

    // A libqb server that is killed leaves the ring buffers of its connections behind, 3 MiB each.
    private static void RemoveSharedMemory(int server)
    {
        if (server != Environment.ProcessId && Directory.Exists($"/proc/{server}")) return;
        foreach (var directory in Directory.GetDirectories("/dev/shm", $"qb-{server}-*"))
        {
            try
            {
                // The directory belongs to the client's user, so delete nothing but libqb's own files.
                foreach (var buffer in Directory.GetFiles(directory, "qb-*")) File.Delete(buffer);
                Directory.Delete(directory);
            }
            catch (IOException failure)
            {
                BridgeLog.Write($"cannot remove the stale directory {directory}: {failure.Message}");
            }
        }
    }
}
