using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A power outlet that supplies a host.</summary>
/// <param name="Device">The address of a PDU or a BMC.</param>
/// <param name="Plug">The plug number on that device.</param>
internal sealed record Outlet(string Device, int Plug);

/// <summary>
/// Fake fence devices that power the lab's hosts, controlled through the agent names that the manual uses. A host's processes are dead
/// before the agent gets its response.
/// </summary>
/// <remarks>A host with two outlets keeps running as long as one of them is on.</remarks>
internal sealed class FakeFenceDevices : IAsyncDisposable
{
    private const string FolderOnHosts = "/lab/fence-devices";
    private const string Password = "of-the-devices";

    private readonly string _folder;
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly CancellationTokenSource _stop = new();
    // The powered outlets of each host. Only the serving loop accesses this.
    private readonly Dictionary<string, HashSet<Outlet>> _poweredOutlets = [];
    private readonly DebianLab _hosts;
    private readonly Task _serverTask;

    /// <param name="outlets">The outlets of each host.</param>
    /// <param name="agent">The name of the fence agent in the cluster configuration.</param>
    /// <param name="secretFile">The name of the devices' password file in the cluster configuration.</param>
    public FakeFenceDevices(DebianLab hosts, IReadOnlyDictionary<string, Outlet[]> outlets, string agent, string secretFile)
    {
        (_hosts, _folder) = (hosts, Directory.CreateDirectory(Path.Combine(hosts.SharedDirectory, "fence-devices")).FullName);
        _socket.Bind(new UnixDomainSocketEndPoint(Path.Combine(_folder, "test")));
        _socket.Listen();
        foreach (var device in outlets.Values.SelectMany(static of => of).Select(static outlet => outlet.Device).Distinct())
        {
            Directory.CreateDirectory(Path.Combine(_folder, device));
            SetBehavior(device, "password", Password);
        }

        foreach (var hostName in hosts.Names)
        {
            hosts.WriteFile(hostName, $"/usr/sbin/{agent}", AgentScript);
            hosts.WriteFile(hostName, $"/etc/membership/{secretFile}", $"{Password}\n", isSecret: true);
            _poweredOutlets[hostName] = [.. outlets[hostName]];
            foreach (var outlet in outlets[hostName]) PlugIn(hostName, outlet);
        }

        _serverTask = Task.Run(ServeAsync);   // Avoids the test's synchronization context, whose threads block while commands run.
    }

    /// <summary>
    /// A wrapper that makes the fake agent look like a real one. It derives the state directory from the address, and adds a default plug
    /// for a BMC.
    /// </summary>
    private static string AgentScript => $$"""
        #!/bin/bash
        agent=/usr/sbin/fence_lab
        if [ $# -gt 0 ]; then
            "$agent" "$@" | sed '/name="state_dir"/,/<\/parameter>/d; /name="plug"/s/required="1"/required="0"/; s/name="verbose"/name="lanplus"/'
        else
            words=$(grep -v ^lanplus=)
            printf 'plug=1\n%s\nstate_dir=%s\n' "$words" "{{FolderOnHosts}}/$(sed -n 's/^ip=//p' <<<"$words")" | "$agent"
        fi

        """;

    /// <summary>
    /// Writes a control file of a device, for example to make it misbehave. tests/support/StandIns/README.md lists the files.
    /// </summary>
    public void SetBehavior(string device, string controlFile, string text = "") =>
        File.WriteAllText(Path.Combine(_folder, device, controlFile), text);

    /// <summary>Deletes a control file of a device, which ends that behaviour.</summary>
    public void ClearBehavior(string device, string controlFile) => File.Delete(Path.Combine(_folder, device, controlFile));

    /// <summary>Returns the requests that a device has received, in order, for example <c>off 1</c>.</summary>
    public IReadOnlyList<string> GetRequests(string device) =>
        Path.Combine(_folder, device, "log") is var log && File.Exists(log) ? File.ReadAllLines(log) : [];

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _serverTask;
        _socket.Dispose();
        _stop.Dispose();
    }

    private void PlugIn(string hostName, Outlet outlet)
    {
        SetBehavior(outlet.Device, $"power.{outlet.Plug}", "on\n");
        foreach (var action in (string[])["off", "on"])
        {
            var hook = $"on-{action}.{outlet.Plug}";
            SetBehavior(outlet.Device, hook, $$"""
                #!/usr/bin/perl
                use IO::Socket::UNIX;
                my $test = IO::Socket::UNIX->new('{{FolderOnHosts}}/test') or die "$!\n";
                print $test "{{hostName}} {{outlet.Device}} {{outlet.Plug}} {{action}}\n";
                exit(<$test> ne "done\n");

                """);
            File.SetUnixFileMode(Path.Combine(_folder, outlet.Device, hook), UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
    }

    private async Task ServeAsync()
    {
        try
        {
            while (true)
            {
                using var hook = new NetworkStream(await _socket.AcceptAsync(_stop.Token), ownsSocket: true);
                using var reader = new StreamReader(hook, Encoding.ASCII, leaveOpen: true);
                // The hook was killed before it sent its request.
                if (await reader.ReadLineAsync(_stop.Token) is not { } request) continue;
                var words = request.Split(' ');
                SwitchOutlet(words[0], new Outlet(words[1], int.Parse(words[2], null)), isOn: words[3] == "on");
                await RespondAsync(hook);
            }
        }
        catch (OperationCanceledException)
        {
            // The test is over.
        }
    }

    private void SwitchOutlet(string hostName, Outlet outlet, bool isOn)
    {
        var powered = _poweredOutlets[hostName];
        var hadPower = powered.Count > 0;
        if (isOn) powered.Add(outlet);
        else powered.Remove(outlet);
        if (hadPower && powered.Count == 0) _hosts.Crash(hostName);
        if (hadPower || powered.Count == 0) return;
        _hosts.PlugCable(hostName);   // Ends the isolation for which it may have been fenced.
        _hosts.Boot(hostName);
    }

    private static async Task RespondAsync(NetworkStream hook)
    {
        try
        {
            await hook.WriteAsync("done\n"u8.ToArray());
        }
        catch (IOException)
        {
            // The hook was killed meanwhile. Its request has already been carried out.
        }
    }
}
