package compose

import (
	"cmp"
	"context"
	"image"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/canvas"
	"github.com/meridian-sfu/meridian/services/recording/compose/scene"
)

const maxVideoSources = scene.MaxGridTiles + 7

// paint hands each frame of the pass to the encoders of video.
func (p *pass) paint(ctx context.Context, lanes []*lane) error {
	c := canvas.New(image.Pt(p.job.Width, p.job.Height))
	defer c.Close()
	sources := map[string]*videoSource{}
	defer func() {
		for _, s := range sources {
			s.stop()
		}
	}()
	p.chooseVideoSources(ctx, sources, p.plan.Load(), p.from)
	var pictures []canvas.Picture
	for index := p.frameIndex(p.from); ; index++ {
		t := p.frameTime(index)
		plan, err := p.reach(ctx, t)
		if err != nil {
			return err
		}
		if plan == nil {
			closeInputs(lanes)
			return nil
		}
		p.chooseVideoSources(ctx, sources, plan, t)
		s := plan.At(t)
		pictures = pictures[:0]
		for _, tile := range s.Tiles {
			var picture canvas.Picture
			if source := sources[tile.File.Name]; source != nil {
				picture = source.picture(t, p.patience(t))
			}
			pictures = append(pictures, picture)
		}
		frame := c.Paint(s, pictures)
		for _, l := range lanes {
			if err := encode(ctx, l, frame.Pix); err != nil {
				return err
			}
		}
		if ctx.Err() != nil { // the sources have stopped, so the frame lacks them
			return ctx.Err()
		}
		for _, s := range p.stills {
			if err := s.take(frame, t); err != nil {
				return err
			}
		}
		p.painted.Store(int64(t))
	}
}

// chooseVideoSources opens the files that are shown soon. A hidden source stays open while there is room, since opening it again
// means reading its file from the start.
func (p *pass) chooseVideoSources(ctx context.Context, sources map[string]*videoSource, plan *scene.Plan, t time.Duration) {
	for _, s := range plan.Between(t, t+lookahead) {
		for _, tile := range s.Tiles {
			if name := tile.File.Name; name != "" && sources[name] == nil {
				sources[name] = newVideoSource(ctx, p.run, tile.File, t)
			}
		}
	}
	var hidden []*videoSource
	for name, s := range sources {
		switch end, ended := plan.Ends[name]; {
		case plan.Size(name, t, t+lookahead).X > 0:
		case ended && end <= t:
			s.stop()
			delete(sources, name)
		default:
			hidden = append(hidden, s)
		}
	}
	if len(sources) > maxVideoSources && len(hidden) > 0 {
		s := slices.MinFunc(hidden, func(a, b *videoSource) int { return cmp.Compare(a.shown, b.shown) })
		s.stop()
		delete(sources, s.file.Name)
	}
}
