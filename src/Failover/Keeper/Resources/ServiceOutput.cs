using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The output pipes of a service: one for status query results, and one that feeds its log, even long after the start command has exited.
/// </summary>
internal sealed unsafe class ServiceOutput : IDisposable
{
    private readonly int _stopEvent = Libc.OpenEventFd(0, FileCalls.CloseOnExec);
    private readonly Thread _reader;

    public ServiceOutput(ResourceOutputPipe log)
    {
        (LogPipe, QueryPipe) = (log, new CommandOutputPipe($"{log.Path}.answer"));
        _reader = new Thread(
            () => LogPipe.ReadUntilSignalled(_stopEvent), maxStackSize: 256 * 1024)
        { IsBackground = true, Name = "output of a service" };
        _reader.Start();
    }

    public ResourceOutputPipe LogPipe { get; }

    public CommandOutputPipe QueryPipe { get; }

    /// <summary>Closes the log and deletes the pipes.</summary>
    public void Dispose()
    {
        var one = 1UL;
        _ = Libc.Write(_stopEvent, &one, sizeof(ulong));
        _reader.Join();
        _ = Libc.Close(_stopEvent);
        LogPipe.Dispose();
        QueryPipe.Dispose();
    }
}
