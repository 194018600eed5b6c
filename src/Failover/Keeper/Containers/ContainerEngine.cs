using System.Globalization;
using System.Text.Json;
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

    /// <summary>Returns null if the container does not exist.</summary>
    /// <param name="name">The name that the cluster gives the container.</param>
    public async Task<ContainerDetails?> FindDetailsAsync(string id, string name, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) =
            await TryRunAsync(["container", "inspect", "--format", $"json {ContainerDetails.Template}", id], timeout, cancellationToken);
        if (status.IsSuccess) return ContainerDetails.Parse(ReadJson(text), name);
        return await ExistsAsync(id, timeout, cancellationToken)
            ? throw new ResourceException($"{program.Name} container inspect {status}{QuoteLastLine(text)}")
            : null;
    }

    /// <summary>Returns the paths that an image declares as volumes, or null if the engine cannot inspect the image.</summary>
    public async Task<List<string>?> FindDeclaredVolumesAsync(string image, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // Some versions of docker refuse a template that names a field which the image lacks.
        var (status, text) =
            await TryRunAsync(["image", "inspect", "--format", "json {{json .Config}}", image], timeout, cancellationToken);
        if (!status.IsSuccess) return null;
        return ReadJson(text) is { ValueKind: JsonValueKind.Object } configuration
            && configuration.TryGetProperty("Volumes", out var volumes) && volumes.ValueKind == JsonValueKind.Object
            ? [.. volumes.EnumerateObject().Select(static each => each.Name)]
            : [];
    }

    /// <summary>Returns podman's storage directory.</summary>
    public async Task<string> FindStorageAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        ReadJson(await RunAsync(["info", "--format", "json {{json .Store.GraphRoot}}"], timeout, cancellationToken)).ToString();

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
        var variables = ContainerVariables.ForEngine(settings, ProgramInput.Path);
        using var input = new ProgramInput(variables.FileText);
        // The operator's arguments follow the defaults, and so override them.
        string[] arguments =
        [
            "--pull=never", $"--stop-timeout={FormatSeconds(stopTimeout)}",
            .. (settings.Volumes ?? []).Select(static volume => $"--volume={volume}"),
            .. (settings.Ports ?? []).Select(static port => $"--publish={port}"),
            .. settings.Network is { } network ? [$"--network={network}"] : Array.Empty<string>(),
            .. ContainerVariables.ListOtherArguments(settings),
            // An option that lacks its value consumes the next argument, so the label comes before the options that matter.
            $"--label={ContainerDetails.Label}={name}", .. variables.Options, $"--name={name}", "--restart=no", settings.Image,
            .. settings.Command ?? [],
        ];
        Task<(ExitStatus Status, string Text)> TryCreateAsync(string[] placement) => TryRunAsync(
            CreateRequest(["create", .. placement, .. arguments], variables.Inherited) with { Input = input.Descriptor },
            timeout, cancellationToken);

        // At a shutdown, systemd stops podman's default, machine.slice, without waiting for the cluster. Other cgroup managers than
        // systemd refuse a slice, but asking first would delay every failover.
        var usesSlice = program.Name == "podman" && SystemdService.IsHostBooted && Environment.IsPrivilegedProcess;
        var (status, text) = await TryCreateAsync(usesSlice ? ["--cgroup-parent=system.slice"] : []);
        if (!status.IsSuccess && usesSlice && await RefusesSlicesAsync(timeout, cancellationToken))
            (status, text) = await TryCreateAsync([]);
        if (!status.IsSuccess) throw new ResourceException($"{program.Name} create {status}{QuoteLastLine(text)}");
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
        if (!status.IsSuccess && await ExistsAsync(id, timeout, cancellationToken))
            throw new ResourceException($"{program.Name} rm {status}{QuoteLastLine(text)}");
    }

    /// <summary>Stops a container at once and keeps it. Its restart policy then has no effect until the engine starts again.</summary>
    public async Task HaltAsync(string id, string name, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) = await TryRunAsync(["stop", "-t", "0", id], timeout, cancellationToken);
        if (await FindDetailsAsync(id, name, timeout, cancellationToken) is { Status: not "removing" and var state }
            && !new ContainerState(state, 0).IsInactive)
            throw new ResourceException($"{program.Name} stop {status}, and the container is {state}{QuoteLastLine(text)}");
    }

    /// <summary>Ends a container's restart policy. Returns false if the engine refuses, as podman does before version 5.1.</summary>
    public async Task<bool> TryEndRestartsAsync(string id, TimeSpan timeout, CancellationToken cancellationToken) =>
        (await TryRunAsync(["update", "--restart=no", id], timeout, cancellationToken)).Status.IsSuccess;

    public Task RenameAsync(string id, string name, TimeSpan timeout, CancellationToken cancellationToken) =>
        RunAsync(["rename", id, name], timeout, cancellationToken);

    private async Task<bool> ExistsAsync(string id, TimeSpan timeout, CancellationToken cancellationToken) =>
        (await ListAsync(timeout, cancellationToken)).Values.Contains(id);

    private async Task<bool> RefusesSlicesAsync(TimeSpan timeout, CancellationToken cancellationToken) =>
        (await TryRunAsync(["info", "--format", "manager {{.Host.CgroupManager}}"], timeout, cancellationToken))
        .Text.Split('\n').Contains("manager cgroupfs");

    /// <summary>The error does not quote the answer, which may have an image's environment.</summary>
    private JsonElement ReadJson(string text)
    {
        try
        {
            return JsonElement.Parse(JsonAnswer().Match(text).Groups["json"].Value);
        }
        catch (JsonException)
        {
            throw new ResourceException($"{program.Name} did not print valid JSON");
        }
    }

    private static string FormatSeconds(TimeSpan time) => Math.Ceiling(time.TotalSeconds).ToString(CultureInfo.InvariantCulture);

    private async Task<string> RunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var (status, text) = await TryRunAsync(arguments, timeout, cancellationToken);
        return status.IsSuccess ? text : throw new ResourceException($"{program.Name} {arguments[0]} {status}{QuoteLastLine(text)}");
    }

    private Task<(ExitStatus Status, string Text)> TryRunAsync(string[] arguments, TimeSpan timeout, CancellationToken cancellationToken) =>
        TryRunAsync(CreateRequest(arguments), timeout, cancellationToken);

    private async Task<(ExitStatus Status, string Text)> TryRunAsync(
        SpawnRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var (status, text) = await pipe.RunAsync(children, request, timeout, cancellationToken: cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        return status is { } ended
            ? (ended, text)
            : throw new ResourceException(
                $"{program.Name} {request.Command[1]} did not answer within {(long)timeout.TotalMilliseconds} ms");
    }

    private SpawnRequest CreateRequest(string[] arguments, Dictionary<string, string>? variables = null) =>
        new([program.Locate(), .. arguments], "/", ProgramEnvironment.Build(variables, marker), Group: group);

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

    [GeneratedRegex("^json (?<json>.*)$", RegexOptions.Multiline)]
    private static partial Regex JsonAnswer();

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
