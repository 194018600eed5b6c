using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text;
using Membership.Namespaces;

namespace Membership.EndToEnd.Diagnosis;

/// <summary>Where a machine gets its power from.</summary>
/// <param name="Device">Address of a power strip or a management board.</param>
/// <param name="Plug">One of it.</param>
internal sealed record Outlet(string Device, int Plug);

/// <summary>Devices between the wall and the machines of a cluster. The agents of the manual speak to them, and what one switches off has really ended before the agent has an answer.</summary>
/// <remarks>A machine with two outlets runs while one of them gives power.</remarks>
internal sealed class PowerDevices : IAsyncDisposable
{
    private const UnixFileMode Secret = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const string Password = "of-the-devices";

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-power.").FullName;
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly CancellationTokenSource _ends = new();
    private readonly ConcurrentBag<Task> _boots = [];
    private readonly Dictionary<string, HashSet<Outlet>> _giving = [];   // for each machine, the outlets that have power; only the serving loop looks at it
    private readonly BootedMachines _machines;
    private readonly Task _serving;

    /// <param name="machines">Have no power yet.</param>
    /// <param name="outlets">Those of each.</param>
    /// <param name="agent">How the cluster's file calls the program that speaks to them.</param>
    /// <param name="secretFile">What it calls the file with their password.</param>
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

        _serving = Task.Run(ServeAsync);   // off the test's synchronization context, whose threads block while commands run
    }

    private string HooksCall => Path.Combine(_folder, "test");

    /// <summary>A real agent knows its device by the address; the stand-in is told a folder too, and needs a plug also for a board that has one machine.</summary>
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

    /// <summary>A device does something that it should not: the README of the stand-in has the words.</summary>
    public void Behaves(string device, string how, string text = "") => File.WriteAllText(Path.Combine(_folder, device, how), text);

    /// <summary>It no longer does.</summary>
    public void BehavesAgain(string device, string how) => File.Delete(Path.Combine(_folder, device, how));

    /// <summary>What a device was asked to do, in order, like <c>off 1</c>.</summary>
    public IReadOnlyList<string> Asked(string device) => Path.Combine(_folder, device, "log") is var log && File.Exists(log) ? File.ReadAllLines(log) : [];

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _ends.CancelAsync();
        await _serving;
        await Task.WhenAll(_boots);   // a machine that did not start fails the test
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
                if (await reader.ReadLineAsync(_ends.Token) is not { } asked) continue;   // it was ended before it spoke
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
            // Whoever asked was ended meanwhile; what it wanted is done.
        }
    }
}
