using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;

namespace Membership.Keeper.Fencing;

/// <summary>
/// Controls one fence device during one fencing operation through its agent, a program that reads NAME=VALUE lines like the ClusterLabs
/// fence agents.
/// </summary>
/// <param name="deadline">The deadline for this device, on the <see cref="LeasePage.MonotonicNowNs"/> clock.</param>
internal sealed class FenceAgent(FenceDeviceSpec device, long deadline, FenceAgentProcesses processes, TimeProvider time)
{
    /// <summary>The exit code with which a status query reports that the power is off.</summary>
    private const int OffExitCode = 2;

    /// <summary>The agents that run ipmitool, which waits 10 s if a BMC ignores its cipher suite query.</summary>
    private static readonly string[] IpmiAgents =
        ["fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_ilo3", "fence_ilo4", "fence_ilo5", "fence_imm"];

    private static readonly string[] SearchPaths = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

    /// <summary>The parameters that identify a device in messages.</summary>
    private static readonly string[] IdentifyingParameters = ["ip", "ipaddr", "plug", "port"];

    /// <summary>The delay before a failed status query is retried. The device may have been busy with another session.</summary>
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(500);

    private readonly string _name = FormatDeviceName(device);
    private TimeSpan _lastQueryDuration;
    private string? _switchOutcome;   // The outcome of the on or off action, for messages.

    /// <summary>The network address of the device. Several outlets may share it.</summary>
    public string DeviceAddress => device.Parameters.GetValueOrDefault("ip") ?? device.Parameters.GetValueOrDefault("ipaddr") ?? "";

    /// <summary>The power state from the latest status query.</summary>
    public PowerStatus LastPowerState { get; private set; }

    /// <summary>A description of the latest result for the operator. Empty until the first query has finished.</summary>
    public string ResultDescription { get; private set; } = "";

    /// <summary>Queries the power state, retrying once if the query fails.</summary>
    public async Task QueryStatusAsync()
    {
        if (!await QueryOnceNeedsRetryAsync()) return;
        await Task.Delay(RetryDelay, time);
        _ = await QueryOnceNeedsRetryAsync();
    }

    /// <summary>Switches the power on or off. The result of that action is not trusted: only a later status query counts.</summary>
    /// <remarks>
    /// Some agents hang after switching the power. If the agent is still running when time gets short, the status is queried concurrently.
    /// The agent is killed early only if that query confirms the new state, because killing it before it has switched would achieve
    /// nothing.
    /// </remarks>
    public async Task SwitchPowerAsync(bool on)
    {
        using var confirmed = new CancellationTokenSource();
        var switching = RunSwitchAsync(on ? "on" : "off", confirmed.Token);
        if (await Task.WhenAny(switching, Task.Delay(TimeBeforeConfirmation(TimeUntilDeadline), time)) != switching)
        {
            _ = await QueryOnceNeedsRetryAsync();
            if (LastPowerState == (on ? PowerStatus.On : PowerStatus.Off)) await confirmed.CancelAsync();
        }

        await switching;
    }

    private async Task RunSwitchAsync(string action, CancellationToken confirmed)
    {
        try
        {
            _switchOutcome = $"action {action} had not returned yet";
            var (exitStatus, output) = await RunAsync(action, TimeUntilDeadline, confirmed);
            if (!confirmed.IsCancellationRequested) _switchOutcome = $"action {action} {DescribeOutcome(exitStatus, output)}";
        }
        catch (ResourceException e)
        {
            _switchOutcome = $"action {action} could not be run: {e.Message}";
        }
    }

    /// <summary>Runs one status query. Returns true if the query was inconclusive and a retry might succeed.</summary>
    private async Task<bool> QueryOnceNeedsRetryAsync()
    {
        LastPowerState = PowerStatus.Unknown;
        try
        {
            var started = time.GetTimestamp();
            var (exitStatus, output) = await RunAsync("status", TimeUntilDeadline);
            _lastQueryDuration = time.GetElapsedTime(started);
            if (processes.IsAborted) return false;   // The agent was killed because the operation was aborted.
            // Exit code 2 alone does not prove "off": a broken script, or one whose interpreter files are missing, also exits with 2.
            LastPowerState = exitStatus?.ExitCode == OffExitCode && output.ReportsPowerOff ? PowerStatus.Off
                : exitStatus is { IsSuccess: true } ? PowerStatus.On : PowerStatus.Unknown;
            SetResultDescription(DescribeStatus(exitStatus, output));
            return LastPowerState == PowerStatus.Unknown && exitStatus is not null;
        }
        catch (ResourceException e)
        {
            SetResultDescription($"cannot be queried: {e.Message}");
            return false;
        }
    }

    private void SetResultDescription(string text) =>
        ResultDescription = $"{_name} {text}{(_switchOutcome is null ? "" : $" ({_switchOutcome})")}";

    /// <summary>
    /// Describes a status result. It also flags an agent that violates the fence agent interface, so that a device test reveals this while
    /// the node is still on.
    /// </summary>
    private string DescribeStatus(ExitStatus? exitStatus, FenceAgentOutput output) => LastPowerState switch
    {
        PowerStatus.Off => "reports power off",
        PowerStatus.On when output.ReportsPowerOn => "reports power on",
        PowerStatus.On when output.ReportsPowerOff =>
            $"reports power on (exit code 0) but printed \"Status: OFF\": power off must be reported with exit code {OffExitCode}",
        PowerStatus.On =>
            $"reports power on but did not print \"Status: ON\": fencing will fail unless it prints \"Status: "
            + $"OFF\" with exit code {OffExitCode}",
        _ when exitStatus?.ExitCode == OffExitCode =>
            $"did not print the required line \"Status: OFF\": the status query {DescribeOutcome(exitStatus, output)}",
        _ => $"did not report the power state: the status query {DescribeOutcome(exitStatus, output)}",
    };

    private string DescribeOutcome(ExitStatus? exitStatus, FenceAgentOutput output) =>
        $"{exitStatus?.ToString() ?? TimeoutMessage}{(output.LastLine.Length > 0 ? $" and printed: {output.LastLine}" : "")}";

    private string TimeoutMessage
    {
        get
        {
            var limit = device.TimeoutMs % 1000 == 0 ? $"{device.TimeoutMs / 1000}s" : $"{device.TimeoutMs}ms";
            var mayNeedCipher = IpmiAgents.Contains(Path.GetFileName(device.Agent)) && !device.Parameters.ContainsKey("cipher");
            var remedy = mayNeedCipher ? "increase it or set cipher: 3 or 17" : "increase it";
            return $"timed out (off_within is {limit}; if the device is just slow, {remedy})";
        }
    }

    private TimeSpan TimeUntilDeadline => TimeSpan.FromMicroseconds(Math.Max(0, deadline - LeasePage.MonotonicNowNs) / 1000);

    /// <summary>
    /// Returns how long to wait for the switch before querying the status. It reserves the time that this device needs for a query: between
    /// a quarter and half of the remaining time.
    /// </summary>
    private TimeSpan TimeBeforeConfirmation(TimeSpan remaining) =>
        remaining - new TimeSpan(Math.Clamp((_lastQueryDuration * 1.5).Ticks, remaining.Ticks / 4, remaining.Ticks / 2));

    private async Task<(ExitStatus? How, FenceAgentOutput Output)> RunAsync(string action, TimeSpan limit, CancellationToken stop = default)
    {
        if (device.Refusal is { } refusal) throw new ResourceException(refusal);
        var secrets = ReadSecretFiles();
        var program = FindProgram();
        if (limit <= TimeSpan.Zero) throw new ResourceException($"the operation {TimeoutMessage}");
        var parameters = device.Parameters.Where(each => action != "status" || device.NotForStatus?.Contains(each.Key) != true);
        var (exitStatus, text) = await processes.RunAgentAsync(program, FormatInput(action, parameters.Concat(secrets)), limit, stop);
        var inline = device.Parameters.Where(each => device.SecretParameters?.Contains(each.Key) == true);
        return (exitStatus, FenceAgentOutput.Parse(text, secrets.Concat(inline).Select(static each => each.Value)));
    }

    private Dictionary<string, string> ReadSecretFiles()
    {
        var secrets = device.SecretFiles?.ToDictionary(static each => each.Key, static each => SecretFile.Read(each.Value)) ?? [];
        if (device.SecretFile is { } file) secrets["password"] = SecretFile.Read(file);
        return secrets;
    }

    /// <summary>Formats the agent's standard input. The action comes last, because the last value of a repeated name wins.</summary>
    private static string FormatInput(string action, IEnumerable<KeyValuePair<string, string>> parameters)
    {
        var lines = new StringBuilder();
        foreach (var (name, value) in parameters)
        {
            if (name.Length == 0
                || name.Any(static character => !char.IsAsciiLetterOrDigit(character) && character is not ('_' or '-' or '.'))
                || value.Any(char.IsControl))
                throw new ResourceException(
                    $"invalid fence agent parameter {SingleLineText.Sanitize(name)}: a name may contain only letters, digits, '_', "
                    + $"'-' and '.', and a value must be a single line");
            lines.Append(name).Append('=').Append(QuoteIfNeeded(value)).Append('\n');
        }

        return lines.Append("action=").Append(action).Append('\n').ToString();
    }

    /// <summary>
    /// Adds quotes to a value that has surrounding spaces or quotes, because fence agents trim spaces and strip one pair of quotes.
    /// </summary>
    private static string QuoteIfNeeded(string value) =>
        value.StartsWith(' ') || value.EndsWith(' ') || (value.Length > 1 && value.StartsWith('"') && value.EndsWith('"'))
            ? $"\"{value}\""
            : value;

    private string FindProgram()
    {
        if (device.Agent.StartsWith('/'))
            return File.Exists(device.Agent)
                ? device.Agent
                : throw new ResourceException($"fence agent {device.Agent} not found on this node");
        return device.Agent.Contains('/')
            ? throw new ResourceException($"a fence agent must be a program name or an absolute path, not {device.Agent}")
            : SearchPaths.Select(directory => Path.Combine(directory, device.Agent)).FirstOrDefault(File.Exists)
                ?? throw new ResourceException(
                    $"fence agent {device.Agent} not found on this node. On Debian, install the package fence-agents");
    }

    /// <summary>Formats a device name for messages, for example <c>fence_apc (ip 10.0.9.1, plug 3)</c>.</summary>
    private static string FormatDeviceName(FenceDeviceSpec device)
    {
        var identifiers = IdentifyingParameters.Where(device.Parameters.ContainsKey)
            .Select(name => $"{name} {SingleLineText.Sanitize(device.Parameters[name], 60)}")
            .ToList();
        var agent = Path.GetFileName(device.Agent);
        return identifiers.Count == 0 ? agent : $"{agent} ({string.Join(", ", identifiers)})";
    }
}
