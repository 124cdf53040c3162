# Packs the production gems of the current project, as Debian has installed them, into a repository that stands in
# for rubygems.org. Extensions are included as compiled, as in the gems that are published for a platform.
# usage: ruby pack-gems.rb DIRECTORY
require "bundler"
require "fileutils"
require "rubygems/package"
require "tmpdir"

# Debian keeps a gem in its own directory, or spreads it over vendor_ruby.
def files_of(spec)
  package = `dpkg -S #{spec.loaded_from}`.split(":").first
  `dpkg -L #{package}`.lines(chomp: true).select { |path| File.file?(path) }.filter_map do |path|
    case path
    when %r{/gems/#{spec.full_name}/(.+)} then [$1, path]
    when %r{/extensions/.+/#{spec.full_name}/(.+\.so)}, %r{/vendor_ruby/(?:[\d.]+/)?(.+)}
      ["#{spec.raw_require_paths.first}/#{$1}", path]
    end
  end.to_h
end

repository = File.expand_path(ARGV.fetch(0))
FileUtils.mkdir_p("#{repository}/gems")
Bundler.definition.specs_for([:default]).each do |installed|
  next if installed.name == "bundler" || installed.default_gem?

  spec = Gem::Specification.load(installed.loaded_from).dup
  files = files_of(spec)
  spec.extensions = spec.test_files = spec.extra_rdoc_files = spec.cert_chain = []
  spec.executables = spec.executables.select { |name| files.key?("#{spec.bindir}/#{name}") }
  spec.files = files.keys
  Dir.mktmpdir do |directory|
    files.each do |name, path|
      FileUtils.mkdir_p(File.dirname("#{directory}/#{name}"))
      FileUtils.cp(path, "#{directory}/#{name}")
    end
    Dir.chdir(directory) { Gem::Package.build(spec, true, false, "#{repository}/gems/#{spec.file_name}") }
  end
end
exec "gem", "generate_index", "--directory", repository
