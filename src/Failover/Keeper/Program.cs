using Membership.Keeper;
using Membership.Keeper.Mounts;
using Membership.Keeper.Watchdog;
using Membership.Linux;

CoreFiles.Prevent();
try
{
    if (args is [BlockReader.Option, var device]) return BlockReader.Run(device, Console.Error);
    var options = KeeperCommandLine.Parse(args);
    if (options.ShowHelp)
    {
        Console.Out.Write(KeeperCommandLine.Help);
        return ExitCode.Ok;
    }

    if (options.ShowVersion)
    {
        Console.Out.WriteLine($"membership-keeper {KeeperVersion.Text}");
        return ExitCode.Ok;
    }

    // Only root can expect the lock to succeed.
    if (MemoryLock.LockUsedPages() is { } reason && Environment.IsPrivilegedProcess)
        new KeeperLog(Console.Error).WriteLine($"its memory is not locked ({reason}), so memory pressure can stall it");
    return await KeeperProcess.RunAsync(options, new KernelWatchdogProvider(), TimeProvider.System);
}
catch (KeeperStartException startError)
{
    Console.Error.WriteLine(startError.Message);
    return startError.ExitCode;
}
catch (Exception exception)
{
    // Last resort for unhandled exceptions: print the exception so that it can be reported, then exit.
    Console.Error.WriteLine($"membership-keeper: stopped by an internal error; please report it:\n{exception}");
    return ExitCode.InternalError;
}
