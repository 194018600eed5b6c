using Membership.Keeper;
using Membership.Keeper.Watchdog;

try
{
    var line = CommandLine.Parse(args);
    if (line.ShowHelp)
    {
        Console.Out.Write(CommandLine.Help);
        return ExitCode.Ok;
    }

    if (line.ShowVersion)
    {
        Console.Out.WriteLine($"membership-keeper {KeeperVersion.Text}");
        return ExitCode.Ok;
    }

    return await KeeperProcess.RunAsync(line, new KernelWatchdogs());
}
catch (StartException refused)
{
    Console.Error.WriteLine(refused.Message);
    return refused.ExitCode;
}
catch (Exception mistake)
{
    // Last resort for unhandled exceptions: print the exception so that it can be reported, then exit.
    Console.Error.WriteLine($"membership-keeper: stopped by an internal error; please report it:\n{mistake}");
    return ExitCode.Internal;
}
