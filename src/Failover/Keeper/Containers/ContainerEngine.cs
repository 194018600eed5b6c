using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Keeper.Processes;
using Membership.Keeper.Systemd;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>Runs the commands of podman or docker, one at a time. Both engines understand the same commands.</summary>
/// <remarks>
/// Every method throws <see cref="ResourceException"/> if the command fails or does not answer in time. Warnings arrive on the same pipe as
/// the answer, so answers are recognized by their format.
/// </remarks>
/// <param name="marker">The environment variable (NAME=VALUE) that identifies the client processes.</param>
/// <param name="group">The cgroup for the client processes, or null for the keeper's.</param>
internal sealed partial class ContainerEngine(
    RuntimeProgram program, CommandOutputPipe pipe, ChildProcesses children, string marker, ControlGroup? group)
{
    /// <summary>Returns the ID of each container, running or not, by name.</summary>
    public async Task<IReadOnlyDictionary<string, string>> ListAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var text = await RunAsync(["ps", "--all", "--no-trunc", "--format", "{{.ID}} {{.Names}}"], timeout, cancellationToken);
        var idsByName = new Dictionary<string, string>();
        foreach (Match line in ListedContainer().Matches(text))
        {
            foreach (var name in line.Groups["names"].Value.Split(',')) idsByName[name] = line.Groups["id"].Value;
        }

        return idsByName;
    }

    public async Task<ContainerState> InspectAsync(string id, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var text = await RunAsync(
            ["container", "inspect", "--format", "state {{.State.Status}} {{.State.ExitCode}}", id], timeout, cancellationToken);
        return InspectedState().Match(text) is { Success: true } state
            ? new ContainerState(state.Groups["status"].Value, int.Parse(state.Groups["code"].Value, CultureInfo.InvariantCulture))
            : throw new ResourceException($"{program.Name} did not report the container's state{QuoteLastLine(text)}");
    }

    /// <summary>Returns whether a cgroup is that of a podman container which a shutdown stops without waiting for the cluster.</summary>
    public static bool IsStoppedAtShutdown(string cgroup) => cgroup.Contains("/machine.slice/libpod-", StringComparison.Ordinal);

    /// <summary>Returns whether the image is in the engine's local storage.</summary>
    public async Task<bool> HasImageAsync(string image, TimeSpan timeout, CancellationToken cancellationToken)
    {
        string[] inspect = ["image", "inspect", "--format", "{{.Id}}", image];
        if (await TryRunAsync(inspect, timeout, cancellationToken) is ({ IsSuccess: true }, _)) return true;
        // Docker has one exit code for a missing image and for a dead daemon. A failure counts only after the engine has answered.
        _ = await ListAsync(timeout, cancellationToken);
        return (await TryRunAsync(inspect, timeout, cancellationToken)).Status.IsSuccess;
    }

    /// <summary>Creates a container without starting it, and returns its ID.</summary>
    /// <param name="stopTimeout">The timeout for a stop that the engine or systemd begins.</param>
    public async Task<string> CreateAsync(
        string name, ContainerSettings settings, TimeSpan stopTimeout, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The operator's arguments follow the defaults, and so override them.
        string[] arguments =
        [
            "--pull=never", $"--stop-timeout={FormatSeconds(stopTimeout)}",
            .. (settings.Environment ?? new Dictionary<string, string>()).Select(static each => $"--env={each.Key}={each.Value}"),
            .. (settings.Volumes ?? []).Select(static volume => $"--volume={volume}"),
            .. (settings.Ports ?? []).Select(static port => $"--publish={port}"),
            .. settings.Network is { } network ? [$"--network={network}"] : Array.Empty<string>(),
            .. settings.Arguments ?? [],
            // An option that lacks its value consumes the next argument, so the label comes before the options that matter.
            $"--label=membership.resource={name}", $"--name={name}", "--restart=no", settings.Image, .. settings.Command ?? [],
        ];
        var text = program.Name == "podman" && SystemdService.IsHostBooted && Environment.IsPrivilegedProcess
            ? await CreateInSystemSliceAsync(arguments, timeout, cancellationToken)
            : await RunAsync(["create", .. arguments], timeout, cancellationToken);
        return CreatedId().Matches(text) is [.., var id]
            ? id.Value
            : throw new ResourceException($"{program.Name} create did not print the container's ID{QuoteLastLine(text)}");
    }

    /// <summary>Starts a container. The client stays attached, writes the container's output to a pipe and exits with its code.</summary>
    public (ProcessKey Process, Task<ExitStatus> Ended) Start(string id, string output) =>
        children.Start(CreateRequest(["start", "--attach", id]) with { Output = output });

    /// <summary>Starts a client that writes the output of a running container to a pipe.</summary>
    public ProcessKey Attach(string id, string output) =>
        children.Start(CreateRequest(["attach", "--no-stdin", "--sig-proxy=false", id]) with { Output = output }).Process;

    /// <summary>Sends the container its stop signal, which the image may define, and waits until it has exited.</summary>
    public Task StopAsync(string id, TimeSpan timeout, CancellationToken cancellationToken) =>
        RunAsync(["stop", "-t", FormatSeconds(timeout), id], timeout, cancellationToken);

    /// <summary>Removes a container. After that, the engine cannot start it, even on a request that was already under way.</summary>
    public async Task RemoveAsync(string id, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) = await TryRunAsync(["rm", "--force", id], timeout, cancellationToken);
        if (!status.IsSuccess && (await ListAsync(timeout, cancellationToken)).Values.Contains(id))
            throw new ResourceException($"{program.Name} rm {status}{QuoteLastLine(text)}");
    }

    /// <summary>At a shutdown, systemd stops podman's default, <c>machine.slice</c>, without waiting for the cluster.</summary>
    /// <remarks>Other cgroup managers than systemd refuse a slice. Asking first would delay every failover.</remarks>
    private async Task<string> CreateInSystemSliceAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) = await TryRunAsync(["create", "--cgroup-parent=system.slice", .. arguments], timeout, cancellationToken);
        if (status.IsSuccess) return text;
        var (_, manager) = await TryRunAsync(["info", "--format", "manager {{.Host.CgroupManager}}"], timeout, cancellationToken);
        return manager.Split('\n').Contains("manager cgroupfs")
            ? await RunAsync(["create", .. arguments], timeout, cancellationToken)
            : throw new ResourceException($"{program.Name} create {status}{QuoteLastLine(text)}");
    }

    private static string FormatSeconds(TimeSpan time) => Math.Ceiling(time.TotalSeconds).ToString(CultureInfo.InvariantCulture);

    private async Task<string> RunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) = await TryRunAsync(arguments, timeout, cancellationToken);
        return status.IsSuccess ? text : throw new ResourceException($"{program.Name} {arguments[0]} {status}{QuoteLastLine(text)}");
    }

    private async Task<(ExitStatus Status, string Text)> TryRunAsync(
        string[] arguments, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var (status, text) = await pipe.RunAsync(children, CreateRequest(arguments), timeout, cancellationToken: cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        return status is { } ended
            ? (ended, text)
            : throw new ResourceException($"{program.Name} {arguments[0]} did not answer within {(long)timeout.TotalMilliseconds} ms");
    }

    private SpawnRequest CreateRequest(string[] arguments) =>
        new([program.Locate(), .. arguments], "/", ProgramEnvironment.Build(null, marker), Group: group);

    /// <summary>Quotes the last line of output, apart from the pointer to the help text that follows the errors of both engines.</summary>
    private static string QuoteLastLine(string text) =>
        text.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .LastOrDefault(static line =>
                !line.Contains("--help'", StringComparison.Ordinal) && !line.StartsWith("Usage:", StringComparison.Ordinal)) is { } last
            ? $": {ProgramOutput.Quote(last)}"
            : "";

    [GeneratedRegex(@"^(?<id>[0-9a-f]{64}) (?<names>\S+)$", RegexOptions.Multiline)]
    private static partial Regex ListedContainer();

    [GeneratedRegex("^state (?<status>[a-z]+) (?<code>-?[0-9]{1,9})$", RegexOptions.Multiline)]
    private static partial Regex InspectedState();

    [GeneratedRegex("^[0-9a-f]{64}$", RegexOptions.Multiline)]
    private static partial Regex CreatedId();
}

/// <summary>A container's state as its engine reports it.</summary>
internal sealed record ContainerState(string Status, int ExitCode)
{
    public bool IsRunning => Status == "running";

    /// <summary>Whether the container's program does not run and is not about to run.</summary>
    public bool IsInactive => Status is "created" or "configured" or "initialized" or "exited" or "stopped" or "dead";
}
