using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>A power outlet that supplies a host.</summary>
/// <param name="Device">The address of a PDU or a BMC.</param>
/// <param name="Plug">The plug number on that device.</param>
internal sealed record Outlet(string Device, int Plug);

/// <summary>Fake fence devices that power the simulated hosts, controlled through the agent names that the manual uses. A host's processes are dead before the agent gets its response.</summary>
/// <remarks>A host with two outlets keeps running as long as one of them is on.</remarks>
internal sealed class PowerDevices : IAsyncDisposable
{
    private const UnixFileMode Secret = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const string Password = "of-the-devices";

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-power.").FullName;
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly CancellationTokenSource _ends = new();
    private readonly ConcurrentBag<Task> _boots = [];
    private readonly Dictionary<string, HashSet<Outlet>> _giving = [];   // The powered outlets of each host. Only the serving loop accesses this.
    private readonly BootedMachines _machines;
    private readonly Task _serving;

    /// <param name="machines">The hosts, which must not have booted yet.</param>
    /// <param name="outlets">The outlets of each host.</param>
    /// <param name="agent">The name of the fence agent in the cluster configuration.</param>
    /// <param name="secretFile">The name of the devices' password file in the cluster configuration.</param>
    public PowerDevices(BootedMachines machines, IReadOnlyDictionary<string, Outlet[]> outlets, string agent, string secretFile)
    {
        _machines = machines;
        _socket.Bind(new UnixDomainSocketEndPoint(HooksCall));
        _socket.Listen();
        foreach (var device in outlets.Values.SelectMany(static of => of).Select(static outlet => outlet.Device).Distinct())
        {
            Directory.CreateDirectory(Path.Combine(_folder, device));
            Behaves(device, "password", Password);
        }

        foreach (var machine in machines.Names)
        {
            machines.Write(machine, $"/usr/sbin/{agent}", Agent);
            machines.Write(machine, $"/etc/membership/{secretFile}", $"{Password}\n", Secret);
            _giving[machine] = [.. outlets[machine]];
            foreach (var outlet in outlets[machine]) PlugIn(machine, outlet);
        }

        _serving = Task.Run(ServeAsync);   // Avoids the test's synchronization context, whose threads block while commands run.
    }

    private string HooksCall => Path.Combine(_folder, "test");

    /// <summary>A wrapper that makes the fake agent look like a real one. It derives the state directory from the address, and adds a default plug for a BMC.</summary>
    private string Agent => $$"""
        #!/bin/bash
        agent={{Path.Combine(DaemonProgram.RepositoryRoot, "tests/support/StandIns/fence_standin")}}
        if [ $# -gt 0 ]; then
            "$agent" "$@" | sed '/name="state_dir"/,/<\/parameter>/d; /name="plug"/s/required="1"/required="0"/; s/name="verbose"/name="lanplus"/'
        else
            words=$(grep -v ^lanplus=)
            printf 'plug=1\n%s\nstate_dir=%s\n' "$words" "{{_folder}}/$(sed -n 's/^ip=//p' <<<"$words")" | "$agent"
        fi

        """;

    /// <summary>Writes a control file of a device, for example to make it misbehave. tests/support/StandIns/README.md lists the files.</summary>
    public void Behaves(string device, string how, string text = "") => File.WriteAllText(Path.Combine(_folder, device, how), text);

    /// <summary>Deletes a control file of a device, which ends that behaviour.</summary>
    public void BehavesAgain(string device, string how) => File.Delete(Path.Combine(_folder, device, how));

    /// <summary>Returns the requests that a device has received, in order, for example <c>off 1</c>.</summary>
    public IReadOnlyList<string> Asked(string device) => Path.Combine(_folder, device, "log") is var log && File.Exists(log) ? File.ReadAllLines(log) : [];

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _ends.CancelAsync();
        await _serving;
        await Task.WhenAll(_boots);   // Fails the test if a host failed to boot.
        _socket.Dispose();
        _ends.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private void PlugIn(string machine, Outlet outlet)
    {
        Behaves(outlet.Device, $"power.{outlet.Plug}", "on\n");
        foreach (var action in (string[])["off", "on"])
        {
            var hook = $"on-{action}.{outlet.Plug}";
            Behaves(outlet.Device, hook, $$"""
                #!/usr/bin/perl
                use IO::Socket::UNIX;
                my $test = IO::Socket::UNIX->new('{{HooksCall}}') or die "$!\n";
                print $test "{{machine}} {{outlet.Device}} {{outlet.Plug}} {{action}}\n";
                exit(<$test> ne "done\n");

                """);
            File.SetUnixFileMode(Path.Combine(_folder, outlet.Device, hook), Secret | UnixFileMode.UserExecute);
        }
    }

    private async Task ServeAsync()
    {
        try
        {
            while (true)
            {
                using var hook = new NetworkStream(await _socket.AcceptAsync(_ends.Token), ownsSocket: true);
                using var reader = new StreamReader(hook, Encoding.ASCII, leaveOpen: true);
                if (await reader.ReadLineAsync(_ends.Token) is not { } asked) continue;   // The hook was killed before it sent its request.
                var words = asked.Split(' ');
                await SwitchAsync(words[0], new Outlet(words[1], int.Parse(words[2], null)), isOn: words[3] == "on");
                await AnswerAsync(hook);
            }
        }
        catch (OperationCanceledException)
        {
            // The test is over.
        }
    }

    private async Task SwitchAsync(string machine, Outlet outlet, bool isOn)
    {
        var giving = _giving[machine];
        var hadPower = giving.Count > 0;
        if (isOn) giving.Add(outlet);
        else giving.Remove(outlet);
        if (hadPower && giving.Count == 0) await _machines.PowerOffAsync(machine);
        if (!hadPower && giving.Count > 0) _boots.Add(_machines.BootAsync(machine));
    }

    private static async Task AnswerAsync(NetworkStream hook)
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
