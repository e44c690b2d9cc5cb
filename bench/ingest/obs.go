package ingest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// obsCommand writes a configuration for OBS Studio into dir, and returns the command that streams with it. Its only source is the clip, and its
// canvas has the clip's size. All settings of the output are OBS's defaults.
func obsCommand(dir, clip string, lines int, server, key string) ([]string, error) {
	for _, program := range []string{"obs", "xvfb-run"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, errors.New("this scene needs OBS Studio and a virtual display: run 'scripts/need obs'")
		}
	}
	type object = map[string]any
	service, _ := json.Marshal(object{"type": "rtmp_custom", "settings": object{"server": server, "key": key}})
	scenes, _ := json.Marshal(object{"name": "bench", "current_scene": "scene", "current_program_scene": "scene", "sources": []object{
		{"id": "ffmpeg_source", "name": "clip", "mixers": 255, "settings": object{"local_file": clip, "looping": true}},
		{"id": "scene", "name": "scene", "settings": object{"items": []object{{"name": "clip", "visible": true, "scale": object{"x": 1, "y": 1}}}}},
	}})
	for name, text := range map[string]string{
		"global.ini":                        "[General]\nFirstRun=true\n[Basic]\nProfile=bench\nProfileDir=bench\nSceneCollection=bench\nSceneCollectionFile=bench\n[BasicWindow]\nPreviewEnabled=false\n",
		"basic/profiles/bench/basic.ini":    fmt.Sprintf("[General]\nName=bench\n[Video]\nBaseCX=%[1]d\nBaseCY=%[2]d\nOutputCX=%[1]d\nOutputCY=%[2]d\n", lines*16/9, lines),
		"basic/profiles/bench/service.json": string(service),
		"basic/scenes/bench.json":           string(scenes),
	} {
		path := filepath.Join(dir, "obs-studio", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			return nil, err
		}
	}
	return []string{"env", "XDG_CONFIG_HOME=" + dir, "xvfb-run", "--auto-servernum", "obs", "--multi", "--startstreaming", "--disable-updater"}, nil
}
