using System.Runtime.InteropServices;

namespace Membership.Linux;

/// <summary>Registers handlers for the POSIX signals that request a graceful shutdown or a configuration reload.</summary>
public static partial class Signals
{
    private const int SigHup = 1;
    private const nint SigDefault = 0;

    /// <summary>
    /// Runs an action each time the signal arrives, instead of the signal's default behavior, until the registration is disposed.
    /// </summary>
    public static PosixSignalRegistration Register(PosixSignal signal, Action action)
    {
        // .NET does not handle a signal that was ignored at process start, and nohup ignores SIGHUP. Reset it, or reloading would not work.
        if (signal == PosixSignal.SIGHUP) _ = SetHandler(SigHup, SigDefault);
        return PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;   // the process shuts down on its own
            action();
        });
    }

    [LibraryImport("libc", EntryPoint = "signal")]
    private static partial nint SetHandler(int signal, nint handler);
}
