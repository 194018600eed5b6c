using System.Net;
using System.Reflection;
using System.Text.Json;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Membership.Grpc;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>Plants a password in forms that no pattern knows, and looks for it as everybody who must not find it.</summary>
[Trait("Depth", "system")]
public sealed class PlantedSecretTests
{
    /// <summary>The beginning of the password. The programs change its end, so that not even its known value finds it.</summary>
    private const string Trace = "Zebra";

    private const string Password = $"{Trace}4711";
    private const string Argument = $"-p{Password}";
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    private const string Settings = $$"""
        alerts:
          - { name: plain, command: [/bin/sh, -c, "umask 077; cat >>@/plain"] }
          - { name: asking, command: [/bin/sh, -c, "umask 077; cat >>@/asking"], include_output: true }
          - { name: broken, command: [@/fail, {{Argument}}] }
        resources:
          - { name: argument, type: process, command: [@/fail, {{Argument}}], restarts: 0 }
          - { name: variable, type: process, command: [@/fail], environment: { X: {{Password}} }, restarts: 0 }
          - { name: file, type: process, command: [@/fail], environment: { X: "${secret_file:@/db.secret}" }, restarts: 0 }
          - { name: script, type: script, script: @/fail, arguments: [{{Argument}}], restarts: 0 }
          - name: checked
            type: process
            command: [/bin/sleep, "600"]
            start_timeout: 2s
            health: { command: [@/fail, {{Argument}}] }
          - name: serving
            type: process
            command: [/bin/sleep, "600"]
            environment: { X: {{Password}}, Y: "${secret_file:@/db.secret}" }
            probes: ["@/fail {{Argument}}"]
          - { name: hook, type: hook, with: serving, started: [@/fail, {{Argument}}] }

        """;

    private static readonly string[] Failing = ["argument", "variable", "file", "script", "checked", "hook"];
    private static readonly string[] Names = [.. Failing, "serving"];

    [RootFact("setpriv")]
    public async Task Only_operators_and_a_receiver_that_asks_find_the_password()
    {
        var port = FreePorts.AllocatePair();
        await using var pages = await PageCluster.StartAsync("", api: ", roles: { read: [others] }, page_shows: reasons");
        var (cluster, folder) = (pages.Cluster, pages.Cluster.Daemons.Folder);
        cluster.Daemons.Kill(1);
        cluster.Daemons.StartThrough(1, ["sh", "-c", $"exec \"$@\" --page 127.0.2.11:{port}", "sh"]);
        await cluster.Daemons.WaitForQuorateViewAsync();
        await PlantAsync(cluster);

        // Root sees each cause, so there is something to find.
        var status = "";
        await Eventually.HoldsAsync("mbr status shows the output of each failure", ManagedCluster.WaitTimeout, async () =>
        {
            status = (await cluster.ExecuteAsync(1, "status --json")).Text;
            return Failing.Append("broken").All(name => HasCause(status, name));
        }, () => status);
        Assert.Contains($"no entry with -p{Trace}", (await cluster.ExecuteAsync(2, "status")).Text, StringComparison.Ordinal);
        Assert.Contains(Password, await cluster.RunAsync(2, "resource show variable"), StringComparison.Ordinal);
        await Eventually.HoldsAsync("both receivers have a failure", ManagedCluster.WaitTimeout, () =>
            ReadAlerts("asking").Contains(Trace, StringComparison.Ordinal)
            && ReadAlerts("plain").Contains("exited with code 3; last output: (hidden)", StringComparison.Ordinal));

        var (reader, worker) = (await pages.LogInAsync(1, " --role read"), await pages.LogInAsync(1, " --role operate"));
        var shown = string.Join('\n', await CallEveryReadingMethodAsync(cluster, worker));
        Assert.Contains(Password, shown, StringComparison.Ordinal);
        Assert.DoesNotContain("⟦", shown, StringComparison.Ordinal);
        Assert.All(await CallEveryReadingMethodAsync(cluster, reader), AssertClean);

        using var http = new HttpClient(new HttpClientHandler { UseProxy = false });
        foreach (var path in (string[])["live?seen=", "history", "whatif?power=2"])
        {
            // The operator comes first, because sessions share what the page server has just read.
            var full = await pages.ExpectAsync(HttpStatusCode.OK, 1, worker, $"GET {path}");
            if (!path.StartsWith("whatif", StringComparison.Ordinal)) Assert.Contains(Trace, full, StringComparison.Ordinal);
            AssertClean(await pages.ExpectAsync(HttpStatusCode.OK, 1, reader, $"GET {path}"));
            AssertClean(await http.GetStringAsync(new Uri($"http://127.0.2.11:{port}/{path}")));
        }

        foreach (var name in Names) AssertClean(await pages.ExpectAsync(HttpStatusCode.OK, 1, reader, $"GET resource?name={name}"));
        foreach (var path in (string[])["metrics", "healthz?verbose"])
        {
            using var response = await http.GetAsync(new Uri($"http://127.0.2.11:{port}/{path}"));
            AssertClean(await response.Content.ReadAsStringAsync());
        }

        AssertOtherUserFindsNothing(cluster);
        AssertClean(ReadAlerts("plain"));
        await AssertReportIsCleanAsync(cluster);

        string ReadAlerts(string receiver) => Path.Combine(folder, receiver) is var file && File.Exists(file) ? File.ReadAllText(file) : "";
    }

    private static bool HasCause(string status, string subject) =>
        JsonElement.Parse(status.Split('\n')[0]).GetProperty("problems").EnumerateArray().Any(problem =>
            problem.GetProperty("id").ToString().Split(':') is [_, var about, ..] && about == subject
            && problem.GetProperty("text").ToString().Contains(Trace, StringComparison.Ordinal));

    private static void AssertClean(string text) => Assert.False(text.Contains(Trace, StringComparison.Ordinal), text);

    /// <summary>Opens the directories and the configuration to all users, as an earlier release did, and applies the settings.</summary>
    private static async Task PlantAsync(ManagedCluster cluster)
    {
        var folder = cluster.Daemons.Folder;
        Write("db.secret", $"{Password}\n", OwnerOnly);
        Write(
            "fail", "#!/bin/sh\necho \"no entry with $1$X, sorry\" | sed s/4711/0815/\nexit 3\n", OwnerOnly | UnixFileMode.UserExecute);
        Write("draft.yaml", cluster.Original + Settings.Replace("@", folder, StringComparison.Ordinal), OwnerOnly);
        ExternalCommand.Run("chmod", ["755", folder, .. ManagedCluster.Nodes.Select(cluster.Daemons.GetConfigurationDirectory)]);
        ExternalCommand.Run("chmod", ["644", .. ManagedCluster.Nodes.Select(node => cluster.GetPath(node))]);
        await Eventually.HoldsAsync("the daemons have closed their files", ManagedCluster.WaitTimeout, () =>
            ManagedCluster.Nodes.All(node => File.GetUnixFileMode(cluster.GetPath(node)) == (OwnerOnly | UnixFileMode.GroupRead)));

        await cluster.RunAsync(1, $"config apply {folder}/draft.yaml --yes --force --wait 0");

        void Write(string name, string text, UnixFileMode mode)
        {
            File.WriteAllText(Path.Combine(folder, name), text);
            File.SetUnixFileMode(Path.Combine(folder, name), mode);
        }
    }

    /// <summary>Finds the methods in the API's descriptors, so that a new one is called too. Returns the first reply of each.</summary>
    private static async Task<List<string>> CallEveryReadingMethodAsync(ManagedCluster cluster, string session)
    {
        var methods =
            from type in typeof(AccessReflection).Assembly.GetExportedTypes()
            let file = type.GetProperty("Descriptor", BindingFlags.Public | BindingFlags.Static)?.GetValue(null) as FileDescriptor
            from method in file?.Services.SelectMany(static service => service.Methods) ?? []
            where method.GetOptions().GetExtension(AccessExtensions.Role) == Role.Read
                && !method.GetOptions().GetExtension(AccessExtensions.Mutates)
            select method;
        using var channel = UnixChannel.Open(cluster.Daemons.GetSocketPath(1));
        var bytes = Marshallers.Create<byte[]>(static each => each, static each => each);
        List<string> replies = [];
        foreach (var method in methods)
        {
            foreach (var request in CreateRequests(method.InputType, cluster))
            {
                using var call = channel.CreateCallInvoker().AsyncServerStreamingCall(
                    new Method<byte[], byte[]>(MethodType.ServerStreaming, method.Service.FullName, method.Name, bytes, bytes), null,
                    new CallOptions(new Metadata { { LoginHeader.Name, session } }), request.ToByteArray());
                try
                {
                    Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None), method.FullName);
                    replies.Add($"{method.FullName}: {method.OutputType.Parser.ParseFrom(call.ResponseStream.Current)}");
                }
                catch (RpcException error) when (error.StatusCode == StatusCode.NotFound)
                {
                    replies.Add($"{method.FullName}: {error.Status.Detail}");
                }
            }
        }

        return replies;
    }

    private static IEnumerable<IMessage> CreateRequests(MessageDescriptor type, ManagedCluster cluster) =>
        type == SimulateRequest.Descriptor
            ?
            [
                new SimulateRequest { Suppositions = { new Supposition { Power = 2 } } },
                // The notes compare this file with the active one.
                new SimulateRequest
                {
                    Suppositions = { new Supposition { File = new() { Name = "f", Yaml = ByteString.CopyFromUtf8(cluster.Original) } } },
                },
            ]
            : Names.Take(type.FindFieldByName("name") is null ? 1 : Names.Length).Select(name =>
            {
                var request = type.Parser.ParseFrom([]);
                (type.FindFieldByName("name") ?? type.FindFieldByName("group"))?.Accessor.SetValue(request, name);
                (type.FindFieldByName("with_output") ?? type.FindFieldByName("all_transitions"))?.Accessor.SetValue(request, true);
                return request;
            });

    private static async Task AssertReportIsCleanAsync(ManagedCluster cluster)
    {
        var archive = Path.Combine(cluster.Daemons.Folder, "report.tar.gz");
        var result = JsonElement.Parse(await cluster.RunAsync(2, $"report {archive} --json {cluster.GetFileOptions(2)}"));
        // These daemons do not run under systemd.
        Assert.All(result.GetProperty("missing").EnumerateArray(), each => Assert.Equal("journal.txt", $"{each.GetProperty("part")}"));

        var files = ExternalCommand.Execute("tar", ManagedCluster.WaitTimeout, "--extract", "--to-stdout", "--file", archive).Output;
        Assert.Contains("exited with code 3; last output: (hidden)", files, StringComparison.Ordinal);
        AssertClean(files);
    }

    private static void AssertOtherUserFindsNothing(ManagedCluster cluster)
    {
        // The build may be in a directory that other users cannot enter.
        var (folder, program) = (cluster.Daemons.Folder, new FileInfo(ExecutablesUnderTest.CliPath));
        ExternalCommand.Run("cp", "-rL", $"{program.DirectoryName}/.", $"{folder}/programs");
        string[] commands =
        [
            "status", "doctor", "check", "history", "why argument", "resource list", "resource show variable", "config diff",
            "config history", $"config show {cluster.GetPath(2)}",
        ];
        var shown = RunAsOtherUser(string.Concat(commands.Select(command =>
            $"for form in '' --json; do MBR_SOCKET={cluster.Daemons.GetSocketPath(2)} {folder}/programs/mbr {command} $form; done; ")));
        Assert.Contains("exited with code 3; last output: (hidden)", shown, StringComparison.Ordinal);
        AssertClean(shown);

        AssertClean(RunAsOtherUser($"find {folder} -name programs -prune -o -type f -exec cat {{}} +"));
        var processes = RunAsOtherUser("cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ");
        Assert.Contains("/bin/sleep", processes, StringComparison.Ordinal);
        AssertClean(processes.Replace($"\0{Argument}\0", "", StringComparison.Ordinal));
    }

    private static string RunAsOtherUser(string script) => ExternalCommand.Execute(
        "setpriv", ManagedCluster.WaitTimeout, "--reuid=nobody", "--regid=65534", "--clear-groups", "sh", "-c", $"exec 2>&1; {script}")
        .Output;
}
