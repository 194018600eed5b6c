using Membership.Cli;
using Membership.Cli.Locks;

if (args is [CommandGuard.Verb, var descriptor]) return CommandGuard.Run(descriptor);

// The runtime reports the resolved executable, so the name of the symlink used to start it must come from the kernel.
// A file system tree without /proc has no such symlinks.
const string CommandLine = "/proc/self/cmdline";
var startedAs = File.Exists(CommandLine) ? File.ReadAllText(CommandLine).Split('\0')[0] : "mbr";
return await HeartbeatPrograms.RunAsync(startedAs, args, CliHost.ForThisProcess(), CancellationToken.None);
