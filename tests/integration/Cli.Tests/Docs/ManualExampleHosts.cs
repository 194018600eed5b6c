using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using Membership.Cli.Run;
using Membership.Namespaces;

namespace Membership.Cli.Tests.Docs;

/// <summary>
/// Simulates the hosts of a manual page on the local host. Each has its own directory tree, loopback addresses and installed programs.
/// systemctl and scp are replaced by shell functions.
/// </summary>
internal sealed partial class ManualExampleHosts : IDisposable
{
    /// <summary>How long a read-only command is retried until its result matches the manual.</summary>
    private static readonly TimeSpan RetryTimeout = TimeSpan.FromSeconds(90);

    /// <summary>The timeout of one command. It is long because the first command may have to build the programs.</summary>
    private static readonly TimeSpan CommandTimeout = TimeSpan.FromMinutes(5);

    /// <summary>The directories of which each simulated host has a private copy.</summary>
    private static readonly string[] PerHostDirectories =
    [
        "/etc/membership", "/etc/corosync", "/etc/systemd/system", "/run/membership", "/var/lib/membership", "/opt/membership", "/usr/bin",
        "/usr/sbin", "/var/backups",
    ];

    private static readonly string[] InProcessCommands = ["mbr quorum ", "mbr check ", "mbr config diff", "mbr config reload", "mbr ca "];

    private const int FirstLoopbackSubnet = 64, LastLoopbackSubnet = 250;

    // Random, so that concurrent test runs on this host are unlikely to collide.
    private static int _lastUsedSubnet = Random.Shared.Next(FirstLoopbackSubnet, LastLoopbackSubnet);

    private readonly string _root = Directory.CreateTempSubdirectory("mbr-doc-").FullName;
    private readonly Dictionary<string, string> _networks = [];
    // Each instance gets its own range, because several clusters run in parallel.
    private readonly string _loopbackPrefix = string.Create(
        CultureInfo.InvariantCulture,
        $"127.{FirstLoopbackSubnet + (Interlocked.Increment(ref _lastUsedSubnet) % (LastLoopbackSubnet - FirstLoopbackSubnet))}.");

    /// <summary>Creates each host's directories and maps the manual's network prefixes to loopback ranges.</summary>
    public ManualExampleHosts(IEnumerable<string> machines, params ReadOnlySpan<string> networks)
    {
        foreach (var network in networks)
            _networks[network] = string.Create(CultureInfo.InvariantCulture, $"{_loopbackPrefix}{_networks.Count + 1}.");
        foreach (var machine in machines)
            foreach (var folder in (ReadOnlySpan<string>)["etc/systemd/system", "run/membership", "var/lib", "opt", "usr/bin", "usr/sbin"])
                Directory.CreateDirectory(Path.Combine(_root, machine, folder));
    }

    /// <summary>
    /// Whether simple <c>mbr</c> commands without a pipe run inside the test process. That takes a tenth of the CPU time of starting the
    /// program.
    /// </summary>
    public bool RunsMbrInProcess { get; init; }

    /// <summary>
    /// Installs a systemd unit and this source tree's programs at the paths of the installation guide. The programs are symlinked, not
    /// copied.
    /// </summary>
    public void InstallUnitAndPrograms(string machine, string unit)
    {
        // The launcher scripts create this symlink.
        var programs =
            new DirectoryInfo(Path.Combine(SourceTree.Root, ".build/current")).ResolveLinkTarget(returnFinalTarget: true)!.FullName;
        File.CreateSymbolicLink(Path.Combine(_root, machine, "usr/bin/mbr"), Path.Combine(programs, "mbr/mbr"));
        File.CreateSymbolicLink(Path.Combine(_root, machine, "usr/sbin/membershipd"), Path.Combine(programs, "membershipd/membershipd"));
        File.Copy(Path.Combine(SourceTree.Root, "packaging/systemd", unit), Path.Combine(_root, machine, "loaded"));
    }

    /// <summary>The API socket paths of the running daemons.</summary>
    public IReadOnlyList<string> RunningDaemonSockets =>
        [
            .. Directory.EnumerateFiles(_root, "membershipd.pid", SearchOption.AllDirectories)
                .Where(IsRunning)
                .Select(static file => Path.Combine(Path.GetDirectoryName(file)!, "run/membership/api.sock")),
        ];

    /// <summary>Simulates a power loss by killing the host's daemon, and optionally deletes its state directory.</summary>
    public void CrashHost(string machine, bool loseState)
    {
        KillByPidFile(Path.Combine(_root, machine, "membershipd.pid"));
        if (loseState) Directory.Delete(Path.Combine(_root, machine, "var/lib/membership"), recursive: true);
    }

    /// <summary>Writes a file on a simulated host, replacing the manual's addresses with this run's loopback addresses.</summary>
    public void WriteHostFile(string machine, string path, string text)
    {
        var file = Path.Combine(_root, machine, path.TrimStart('/'));
        Directory.CreateDirectory(Path.GetDirectoryName(file)!);
        File.WriteAllText(file, MapAddresses(text));
        if (file.EndsWith(".key", StringComparison.Ordinal)) File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    /// <summary>Runs a command on each of its hosts and compares the exit code and any documented output with the manual.</summary>
    public async Task RunAsync(DocumentCommand command)
    {
        foreach (var machine in command.Machines)
        {
            var (code, output) = (0, "");
            // Only a command that changes nothing may be repeated.
            await Eventually.HoldsAsync(
                $"the documented result of line {command.Line} on {machine}: {command.Text}",
                command.IsReadOnly ? RetryTimeout : TimeSpan.Zero,
                async () =>
                {
                    (code, output) = await ExecuteAsync(machine, command.Text);
                    return MatchesManual(command, code, output);
                },
                () => $"exit code {code}\n{output}\n{command.ExpectedOutput}\n{ReadLogTails()}");
        }
    }

    private static bool MatchesManual(DocumentCommand command, int code, string output) =>
        command.ExitCodes.Contains(code)
        && (command.ExpectedOutput is null || NormalizeOutput(command.ExpectedOutput) == NormalizeOutput(output));

    // Removes what varies between runs: the view number and ID, durations, whether the token rotation has been measured yet, column widths
    // and notes about stalls on a busy host.
    private static string NormalizeOutput(string screen)
    {
        var text = ViewRegex().Replace(StallNoteRegex().Replace(screen, ""), "view");
        text = DurationRegex().Replace(text, "time");
        text = RotationRegex().Replace(text, " - ");
        return string.Join('\n', text.Trim().Split('\n').Select(static line => SpacesRegex().Replace(line.Trim(), " ")));
    }

    public void Dispose()
    {
        foreach (var file in Directory.EnumerateFiles(_root, "*.pid", SearchOption.AllDirectories))
            KillByPidFile(file);
        var logged = Directory.EnumerateFiles(_root, "log", SearchOption.AllDirectories).SelectMany(File.ReadLines).ToList();
        Directory.Delete(_root, recursive: true);
        Namespaces.UnexpectedErrorCollector.ThrowIfAnyIn(logged);
    }

    private static void KillByPidFile(string pidFile)
    {
        try
        {
            using var daemon = Process.GetProcessById(int.Parse(File.ReadAllText(pidFile), CultureInfo.InvariantCulture));
            daemon.Kill();
            daemon.WaitForExit();
        }
        catch (ArgumentException)
        {
            // The process has already exited.
        }
    }

    private static bool IsRunning(string pidFile) => Directory.Exists($"/proc/{File.ReadAllText(pidFile).Trim()}");

    private async Task<(int Code, string Output)> ExecuteAsync(string machine, string text)
    {
        if (RunsMbrInProcess && InProcessCommands.Any(each => text.StartsWith(each, StringComparison.Ordinal))
            && !text.Contains('|', StringComparison.Ordinal))
        {
            var setup = new MbrSetup(new DaemonConnector(static _ => null))
            {
                Environment = { ["MBR_SOCKET"] = Path.Combine(_root, machine, "run/membership/api.sock") },
                Time = TimeProvider.System,
            };
            var run = await MbrRun.RunWithSetupAsync(setup, MapPaths(machine, MapAddresses(text)).Split(' ')[1..]);
            return (run.ExitCode, run.Output + run.Error);
        }

        var start = new ProcessStartInfo("bash", ["-c", $"{BuildShellPrelude(machine)}\n{MapPaths(machine, MapAddresses(text))}"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = SourceTree.Root,
        };
        using var process = Process.Start(start)!;
        process.StandardInput.Close();
        using var limit = new CancellationTokenSource(CommandTimeout);
        var output = process.StandardOutput.ReadToEndAsync(limit.Token);
        var error = process.StandardError.ReadToEndAsync(limit.Token);
        await process.WaitForExitAsync(limit.Token);
        return (process.ExitCode, await output + await error);
    }

    private string BuildShellPrelude(string machine) => $$"""
        set -uo pipefail
        top='{{_root}}' machine='{{machine}}'
        export MBR_SOCKET="$top/$machine/run/membership/api.sock" PATH="$top/$machine/usr/bin:$top/$machine/usr/sbin:$PATH"
        export DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")}
        scp() {
            [[ $1 != -p ]] || shift
            local to=${!#} other path
            other=${to%%:*} path=${to#*:}
            cp -p "${@:1:$#-1}" "${path/#$top\/$machine\//$top/$other/}"
        }
        unit=$top/$machine/etc/systemd/system/membershipd.service
        run() {
            local unit=$1; shift
            local word words=()
            for word in $(sed -n 's/^ExecStart=//p' "$top/$machine/loaded"); do
                if [[ $word == /* ]]; then words+=("$top/$machine$word"); else words+=("$word"); fi
            done
            nohup "${words[@]}" "$@" >>"$top/$machine/log" 2>&1 </dev/null &
            echo $! >"$top/$machine/$unit.pid"
        }
        systemctl() {
            case "$*" in
                daemon-reload) cp "$unit" "$top/$machine/loaded" ;;
                "enable --now membershipd"|"start membershipd")
                    run membershipd --node "$machine" --state-dir "$top/$machine/var/lib/membership" --socket "$MBR_SOCKET" ;;
                "restart membershipd") systemctl stop membershipd; systemctl start membershipd ;;
                "enable --now membership-witness") run membership-witness ;;
                "stop membershipd"|"disable --now membershipd"|"disable --now membership-witness")
                    local pid; pid=$(cat "$top/$machine/${*: -1}.pid"); kill "$pid"
                    while kill -0 "$pid" 2>/dev/null; do sleep 0.1; done ;;
                "disable --now corosync") ;;
                *) echo "no such unit or verb: $*" >&2; return 1 ;;
            esac
        }
        mbr() {
            case "${1-} ${2-}" in
                "node add"|"node remove") command mbr "$@" --config "$top/$machine/etc/membership/membership.yaml" ;;
                "cluster restore")
                    command mbr "$@" --name "$machine" --no-start --config "$top/$machine/etc/membership/membership.yaml" \
                        --state-dir "$top/$machine/var/lib/membership" && systemctl start membershipd ;;
                *) command mbr "$@" ;;
            esac
        }
        """;

    private string MapPaths(string machine, string text)
    {
        foreach (var folder in PerHostDirectories)
            text = text.Replace(folder, $"{_root}/{machine}{folder}", StringComparison.Ordinal);
        return text;
    }

    private string MapAddresses(string text) =>
        _networks.Aggregate(text, static (result, network) => result.Replace(network.Key, network.Value, StringComparison.Ordinal));

    /// <summary>Returns the last 15 log lines of each host.</summary>
    public string ReadLogTails()
    {
        var logs = new StringBuilder();
        foreach (var file in Directory.EnumerateFiles(_root, "log", SearchOption.AllDirectories))
            logs.AppendLine(file).AppendLine(string.Join('\n', File.ReadLines(file).TakeLast(15)));
        return logs.ToString();
    }

    [GeneratedRegex(@"^ ● .* stalled within the last minute .*\n", RegexOptions.Multiline)]
    private static partial Regex StallNoteRegex();

    [GeneratedRegex(@"view \d+ \([0-9a-f.]+\)")]
    private static partial Regex ViewRegex();

    [GeneratedRegex(@"\b(\d+(\.\d+)?(ms|us|s|m|h))+\b")]
    private static partial Regex DurationRegex();

    [GeneratedRegex(@" \d{2,} ")]
    private static partial Regex RotationRegex();

    [GeneratedRegex(" +")]
    private static partial Regex SpacesRegex();
}
