using Membership.Configuration;
using Membership.Daemon;
using Membership.Daemon.History;
using Membership.Daemon.Witness.Server;
using Membership.KeeperContract;
using Membership.Linux;

CoreFiles.Prevent();
try
{
    var line = CommandLine.Parse(args);
    if (line.ShowHelp)
    {
        Console.Out.Write(CommandLine.HelpText);
        return ExitCode.Ok;
    }
    if (line.ShowVersion)
    {
        Console.Out.WriteLine($"membershipd {DaemonVersion.Text}");
        return ExitCode.Ok;
    }
    if (line.ReplayFile is { } file) return DecisionReplayProgram.Run(file, Console.Out);
    if (line.IsDevelopment) return await DevelopmentProcess.RunAsync(line);
    if (line.CopiesCredentials) return CopiedCredentials.CopyAll(line.ConfigFile);
    if (line.RunAsWitness)
        return line.CheckConfig ? WitnessProcess.ValidateConfiguration(line, Console.Out) : await WitnessProcess.RunAsync(line);
    if (!line.CheckConfig) return await DaemonProcess.RunAsync(line);
    var check = new ConfigurationCheckPrinter(line.ConfigFile, line.NodeName)
    {
        ShowsEffectiveValues = line.ShowEffectiveConfiguration,
        IsJson = line.JsonOutput,
    };
    return await check.RunAsync(Console.Out, Console.Error) ? ExitCode.Ok : ExitCode.Configuration;
}
catch (DaemonStartException startError)
{
    Console.Error.WriteLine(startError.Message);
    // `systemctl status` shows this text in its first lines, even when the log is not available. It shows it to every user, so an
    // error in a line of the configuration, which may quote that line, is reduced to its location.
    var cause = startError.Message.Split('\n')[0];
    if (cause.Split(": ")[0] is var location && location.Split(':') is [_, .., [>= '1' and <= '9', ..], [>= '0' and <= '9', ..]])
        cause = $"the configuration has an error at {location}";
    SystemdNotifier.FromEnvironment(static (_, why) => Console.Error.WriteLine($"cannot notify the service manager: {why}"))
        .NotifyStatus($"failed to start: {cause}");
    return startError.ExitCode;
}
catch (Exception exception)
{
    // No lower layer handled this exception. Print it so that it can be reported, and exit.
    Console.Error.WriteLine($"membershipd: stopped by an internal error; please report it:\n{exception}");
    return ExitCode.Internal;
}
