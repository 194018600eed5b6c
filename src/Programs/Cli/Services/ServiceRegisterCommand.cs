using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using Membership.Cli.Locks;
using Membership.Client;

namespace Membership.Cli.Services;

/// <summary><c>mbr service register</c>: keeps an instance registered for a program that does not use an SDK.</summary>
internal static class ServiceRegisterCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var name = ServiceCommands.CreateNameArgument("The name of the service.", ArgumentArity.ExactlyOne);
        var value = new Argument<string>("VALUE") { Description = "What others need to know, such as an address: 1 to 200 bytes." };
        value.Validators.Add(static result => ServiceCommands.Validate(result, ServiceNames.CheckValue));
        var program = new Argument<string[]>("COMMAND")
        {
            Description = "A command and its arguments, after \"--\". The instance is registered while it runs.",
            Arity = ArgumentArity.ZeroOrMore,
        };
        var instance = new Option<string>("--instance")
        {
            Description = "The instance's id (default: a new id). Waits while another program has it. If it is lost, the command is "
                + "killed, and the exit code is 75.",
            HelpName = "ID",
        };
        instance.Validators.Add(static result => ServiceCommands.Validate(result, ServiceNames.Check));
        var register = new Command(
            "register",
            "Register an instance of a service until interrupted, or while a command runs. After a loss of contact, it is registered "
            + "again, except that a command with --instance is ended and mbr exits with 75. Otherwise, mbr exits with the command's "
            + "exit code.") { name, value, program, instance };
        var client = new ClientOptions(register);
        return register.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var (service, command) = (parse.GetRequiredValue(name), parse.GetValue(program) ?? []);
            await using var daemon =
                await client.ConnectAsync(context, parse, command.FirstOrDefault(), reconnects: true, cancellationToken);
            if (command.Length > 0 && parse.GetValue(instance) is { } id)
                return await LockRunCommand.RunLockedAsync(
                    host, daemon,
                    () => AcquireAsync(daemon, ServiceNames.GetPrefix(service) + id, parse.GetRequiredValue(value), cancellationToken),
                    command, cancellationToken);
            await using var registration = await daemon.Services.RegisterAsync(
                service, parse.GetRequiredValue(value), parse.GetValue(instance), cancellationToken);
            if (command.Length > 0) return await RunAsync(command, registration, cancellationToken);
            context.WriteResult(
                () => new ServiceRegistrationJson(service, registration.InstanceId), $"registered {service} as {registration.InstanceId}");
            await WaitAsync(registration, Task.Delay(Timeout.Infinite, cancellationToken));
            return ExitCode.Ok;
        });
    }

    /// <summary>Registers an instance once. A standby may take its id after a loss, so its command must not outlive the lock.</summary>
    private static async Task<HeldLock> AcquireAsync(MembershipClient daemon, string lockName, string value, CancellationToken stop)
    {
        var held = await daemon.Locks.AcquireAsync(lockName, stop);
        held.TryWrite(ServiceNames.EncodeValue(held.FencingToken, value));   // A lock that is lost already runs no command.
        return held;
    }

    /// <summary>The instance is removed before the command is asked to stop, so that its clients turn elsewhere first.</summary>
    private static async Task<int> RunAsync(string[] command, IServiceRegistration registration, CancellationToken stop)
    {
        using var process = Start(command);
        try
        {
            await WaitAsync(registration, process.WaitForExitAsync(stop));
        }
        finally
        {
            await registration.DisposeAsync();
            ProcessSignal.Terminate(process);
            await process.WaitForExitAsync(CancellationToken.None);
        }

        return process.ExitCode;
    }

    /// <summary>Waits until a task has ended in any way. Throws if the registration fails first.</summary>
    private static async Task WaitAsync(IServiceRegistration registration, Task end)
    {
        if (await Task.WhenAny(end, registration.Completion) != end) await registration.Completion;
    }

    private static Process Start(string[] command)
    {
        try
        {
            return Process.Start(new ProcessStartInfo(command[0], command[1..]) { UseShellExecute = false })!;   // Null only with a shell.
        }
        catch (Win32Exception failure)
        {
            throw new CliException(ErrorCatalogue.CommandNotStarted, ("command", command[0]), ("detail", failure.Message));
        }
    }
}
